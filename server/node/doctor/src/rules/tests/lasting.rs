//! Errors that last, beside the healthy clients that keep getting one.

use highwater_diagnosis::{About, TopicProblem, What};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;

use super::{Broker, client, refused};
use crate::Cause;

#[test]
fn any_error_is_a_problem_while_it_lasts_and_a_flood_does_not_hide_it() {
    let failing = What::KeepsFailing {
        api_key: ApiKey::Fetch as i16,
        code: ResponseError::KafkaStorageError.code(),
    };
    for what in [
        failing.clone(),
        refused(ApiKey::EndTxn, ResponseError::InvalidTxnState),
    ] {
        for (interval, last, findings) in [(1, 29, 0), (1, 30, 1), (10, 30, 1), (20, 200, 0)] {
            let mut broker = Broker::default();
            for second in (0..=last).step_by(interval) {
                broker.sees(second, "shop", &About::topic("orders"), &what);
                for number in (0..300).filter(|_| second == 10) {
                    broker.sees(
                        second,
                        &format!("{second}-{number}"),
                        &About::default(),
                        &failing,
                    );
                }
            }
            assert_eq!(
                broker.causes(last),
                vec![Cause::RefusedRequest; findings],
                "{what:?} {interval} {last}"
            );
            assert_eq!(broker.causes(last + 13), []);
        }
    }
}

#[test]
fn a_client_may_keep_asking_whether_something_exists() {
    use ResponseError::{GroupIdNotFound, ResourceNotFound, UnknownTopicOrPartition};
    for (api, error, problems) in [
        (ApiKey::DescribeConfigs, UnknownTopicOrPartition, 0),
        (ApiKey::DeleteTopics, UnknownTopicOrPartition, 0),
        (ApiKey::DescribeUserScramCredentials, ResourceNotFound, 0),
        (ApiKey::Fetch, UnknownTopicOrPartition, 1),
        (ApiKey::OffsetCommit, GroupIdNotFound, 1),
    ] {
        let mut broker = Broker::default();
        for second in 0..=40 {
            broker.sees(
                second,
                "setup",
                &About::topic("later"),
                &refused(api, error),
            );
        }
        assert_eq!(broker.causes(40).len(), problems, "{api:?}");
        assert_eq!(broker.suspected(40).len(), 1 - problems, "{api:?}");
    }
}

#[test]
fn an_unknown_topic_id_lasts_only_on_one_connection() {
    let what = What::KeepsFailing {
        api_key: ApiKey::Fetch as i16,
        code: ResponseError::UnknownTopicId.code(),
    };
    for (connections, problems) in [(1, 1), (2, 1), (100, 0)] {
        let mut broker = Broker::default();
        for second in 0..=60 {
            let key = (client("tests"), About::default(), what.clone());
            broker
                .recent
                .record(key, "", second % connections, second * 1000);
        }
        assert_eq!(broker.causes(60).len(), problems, "{connections}");
    }
}

#[test]
fn a_deleted_topic_is_missed_only_by_a_client_that_stays() {
    let (mut broker, about) = (Broker::default(), About::topic("orders"));
    let missing = TopicProblem::Missing { nearest: None };
    broker.state.topics.insert("orders".to_owned(), missing);
    broker.sees(0, "tests", &about, &What::Wrote);
    let unknown = refused(ApiKey::Metadata, ResponseError::UnknownTopicOrPartition);
    for second in 1..=8 {
        broker.sees(second, "tests", &about, &unknown);
    }
    assert_eq!(broker.causes(9), []);
    broker.has_connections = true;
    assert_eq!(broker.causes(9), [Cause::UnknownTopic]);
}

#[test]
fn a_write_that_keeps_timing_out_lasts_although_each_try_waits() {
    let what = What::KeepsFailing {
        api_key: ApiKey::Produce as i16,
        code: ResponseError::RequestTimedOut.code(),
    };
    for (interval, last, problems) in [(31, 31, 0), (31, 62, 1), (60, 180, 0)] {
        let mut broker = Broker::default();
        for second in (0..=last).step_by(interval) {
            broker.sees(second, "shop", &About::topic("orders"), &what);
        }
        assert_eq!(
            broker.causes(last + 20).len(),
            problems,
            "{interval} {last}"
        );
        assert_eq!(broker.causes(last + 43), []);
    }
}
