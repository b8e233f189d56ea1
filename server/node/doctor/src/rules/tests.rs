//! The edges of the rules: what is healthy, what passes, and what stays hidden. `compat-tests` provokes each cause.

mod lasting;

use highwater_diagnosis::*;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;

use crate::{Cause, Finding, Scope, Severity, examine};

const CAPACITY: usize = Recent::CAPACITY;
const NO_KEY: What = What::BadBatch(Limit::Key);

fn diagnose(reports: &[Report]) -> Vec<Finding> {
    examine(reports, &Scope::default()).findings
}

fn client(id: &str) -> Client {
    Client {
        host: "10.0.0.7".to_owned(),
        user: "User:alice".to_owned(),
        id: id.to_owned(),
    }
}

fn refused(api: ApiKey, error: ResponseError) -> What {
    What::Refused {
        api_key: api as i16,
        code: error.code(),
    }
}

/// A broker whose clock counts seconds.
#[derive(Default)]
struct Broker {
    recent: Recent,
    state: Report,
    has_connections: bool,
}

impl Broker {
    fn sees(&mut self, second: u64, id: &str, about: &About, what: &What) -> Option<u64> {
        (self.recent).record(
            (client(id), about.clone(), what.clone()),
            "",
            1,
            second * 1000,
        )
    }

    fn report(&self, second: u64) -> Report {
        Report {
            uptime_ms: second * 1000,
            events: self.recent.events(second * 1000, &|_| self.has_connections),
            ..self.state.clone()
        }
    }

    fn suspected(&self, second: u64) -> Vec<Cause> {
        let reports = [self.report(second)];
        let possible = examine(&reports, &Scope::default()).remarks;
        possible.iter().map(|finding| finding.cause).collect()
    }

    fn causes(&self, second: u64) -> Vec<Cause> {
        diagnose(&[self.report(second)])
            .iter()
            .map(|finding| finding.cause)
            .collect()
    }
}

#[test]
fn a_repeated_refusal_is_logged_rarely_and_with_its_count() {
    let mut broker = Broker::default();
    let due = [0, 1, 9, 10, 500].map(|second| broker.sees(second, "a", &About::default(), &NO_KEY));
    assert_eq!(due, [Some(1), None, None, Some(4), Some(1)]);
}

#[test]
fn a_flood_stays_within_the_bound_and_displaces_only_itself() {
    let unknown = refused(ApiKey::Metadata, ResponseError::UnknownTopicOrPartition);
    for (ids, topics, what) in [
        (1, 9999, NO_KEY),
        (9999, 1, NO_KEY),
        (9999, 9999, unknown),
        (9999, 9999, What::Wrote),
    ] {
        let mut broker = Broker::default();
        broker.sees(0, "quiet", &About::topic("orders"), &NO_KEY);
        for number in 0..3 * CAPACITY {
            let about = About::topic(&format!("{}{}", number % topics, "x".repeat(1000)));
            broker.sees(1, &format!("{}-loud", number % ids), &about, &what);
        }
        let report = broker.report(2);
        assert!(serde_json::to_vec(&report).unwrap().len() < CAPACITY * 1000);
        let findings = diagnose(&[report]);
        assert!(topics > 1 || findings.len() == 1 + crate::MAX_ALIKE);
        assert!(findings.iter().any(|finding| finding.who.contains("quiet")));
    }
}

#[test]
fn a_refusal_passes_with_time_or_when_the_restarted_producer_writes() {
    let (mut broker, orders) = (Broker::default(), About::topic("orders"));
    broker.sees(0, "shop", &orders, &NO_KEY);
    broker.sees(5, "other", &orders, &What::Wrote);
    assert_eq!(broker.causes(60), [Cause::NoKey]);
    assert_eq!(broker.causes(61), []);
    assert_eq!(broker.suspected(61), [Cause::NoKey]);
    broker.sees(5, "shop", &orders, &What::Wrote);
    assert_eq!(broker.causes(6), []);
    assert_eq!(broker.suspected(70), []);
    broker.has_connections = true;
    assert_eq!(broker.causes(6), [Cause::NoKey]);
}

#[test]
fn a_deployment_may_fence_the_old_producer() {
    let (mut broker, till) = (Broker::default(), About::transactional_id("till"));
    broker.sees(0, "old", &till, &What::TookTransactionalId);
    broker.sees(1, "new", &till, &What::TookTransactionalId);
    broker.sees(
        2,
        "old",
        &till,
        &refused(ApiKey::EndTxn, ResponseError::ProducerFenced),
    );
    assert_eq!(broker.causes(3), []);
    assert_eq!(broker.suspected(3), [Cause::FencedProducers]);
    broker.sees(4, "old", &till, &What::TookTransactionalId);
    assert_eq!(broker.causes(5), [Cause::FencedProducers]);
    assert_eq!(broker.suspected(5), []);
}

#[test]
fn numbered_producers_count_together_unless_they_are_a_periodic_job() {
    for (interval, causes) in [(1, &[Cause::ProducerPerRecord][..]), (30, &[])] {
        let mut broker = Broker::default();
        for number in 0..20 {
            for what in [What::Wrote, What::ClosedAfterOneRecord] {
                broker.sees(
                    number * interval,
                    &format!("producer-{number}"),
                    &About::topic("orders"),
                    &what,
                );
            }
        }
        assert_eq!(broker.causes(20 * interval), causes);
    }
}

fn directed_to(host: &str) -> What {
    What::Directed {
        broker: 0,
        is_coordinator: false,
        listener: "OUTSIDE".to_owned(),
        address: Address::new(host, 9092),
    }
}

#[test]
fn attempts_at_an_old_address_do_not_count_against_the_new_one() {
    let mut recent = Recent::default();
    for host in ["old", "old", "new"] {
        recent.record(
            (Client::default(), About::default(), directed_to(host)),
            host,
            0,
            0,
        );
    }
    let events = recent.events(0, &|_| true);
    let counts = Vec::from_iter(events.iter().map(|it| (&*it.detail, it.count)));
    assert_eq!(counts, [("new", 1), ("old", 2)]);
}

#[test]
fn a_direction_keeps_its_released_form_in_reports() {
    let released = r#"{"Directed":{"broker":0,"is_coordinator":false,"listener":"OUTSIDE"}}"#;
    assert_eq!(
        serde_json::to_string(&directed_to("kafka")).unwrap(),
        released
    );
    assert!(matches!(
        serde_json::from_str(released),
        Ok(What::Directed { .. })
    ));
}

#[test]
fn a_client_may_want_only_metadata() {
    let directed = directed_to("kafka");
    for (interval, arrived, causes) in [
        (1, "10.0.0.8", &[Cause::NeverArrives][..]),
        (1, "10.0.0.7", &[]),
        (15, "10.0.0.8", &[]),
    ] {
        let mut broker = Broker::default();
        broker.state.listeners.push(ListenerState {
            name: "OUTSIDE".to_owned(),
            advertises_own_loopback: true,
            arrived_from: Some([arrived.to_owned()].into()),
            lacking_on: [].into(),
        });
        for number in 0..50 {
            broker.sees(number * interval, "monitor", &About::default(), &directed);
        }
        assert_eq!(broker.causes(50 * interval), causes);
    }
}

#[test]
fn streams_may_ask_for_the_topics_that_it_is_about_to_create() {
    let unknown = refused(ApiKey::Metadata, ResponseError::UnknownTopicOrPartition);
    let streams = "app-StreamThread-1-consumer";
    for (client, topic, findings) in [
        (streams, "app-counts-repartition", 0),
        (
            streams,
            "app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic",
            0,
        ),
        (streams, "ordres", 1),
        ("billing", "ordres-changelog", 1),
    ] {
        let mut broker = Broker::default();
        let missing = TopicProblem::Missing { nearest: None };
        broker.state.topics.insert(topic.to_owned(), missing);
        for at in 0..5 {
            broker.sees(at, client, &About::topic(topic), &unknown);
        }
        assert_eq!(broker.causes(5).len(), findings, "{topic}");
    }
}

#[test]
fn a_viewer_learns_no_name_that_it_may_not_describe() {
    let mut broker = Broker::default();
    let unknown = refused(ApiKey::Metadata, ResponseError::UnknownTopicOrPartition);
    let nearest = Some("salaries".to_owned());
    broker
        .state
        .topics
        .insert("salarie".to_owned(), TopicProblem::Missing { nearest });
    broker.sees(0, "payroll", &About::topic("salarie"), &unknown);
    broker.sees(0, "payroll", &About::topic("orders"), &NO_KEY);
    broker.sees(1, "payroll", &About::topic("salaries"), &NO_KEY);
    let connection = ConnectedClient {
        client: client("payroll"),
        connections: 1,
        ..ConnectedClient::default()
    };
    let mut whole = broker.report(2);
    whole.list_clients(vec![connection; 2]);
    assert_eq!(whole.clients[0].connections, 2);
    assert_eq!(
        whole.clients[0].last_error.as_ref().unwrap().error,
        "Produce: INVALID_RECORD"
    );
    for (user, sees_client) in [("User:alice", true), ("User:bob", false)] {
        let mut report = whole.clone();
        let may_describe =
            &|resource: Resource<'_>| matches!(resource, Resource::Topic("orders" | "salarie"));
        report.restrict(&Viewer {
            user,
            may_describe,
            mask_key: Some(&MaskKey::new(b"secret")),
        });
        let sent = serde_json::to_string(&report).unwrap();
        assert!(sent.contains("orders") && !sent.contains("salaries"));
        for word in ["payroll", "alice", "10.0.0.7"] {
            assert_eq!(sent.contains(word), sees_client);
        }
    }
}

#[test]
fn an_event_of_a_later_release_does_not_spoil_the_report() {
    let mut broker = Broker::default();
    broker.sees(0, "shop", &About::default(), &NO_KEY);
    broker.sees(0, "shop", &About::default(), &What::LoggedIn);
    let sent = serde_json::to_string(&broker.report(1)).unwrap();
    let report: Report = serde_json::from_str(&sent.replace("LoggedIn", "Novel")).unwrap();
    assert_eq!(report.events, broker.report(1).events[..1]);
}

#[test]
fn a_client_that_asks_once_is_suspected_until_its_host_arrives() {
    let (mut broker, listener) = (Broker::default(), "OUTSIDE".to_owned());
    broker.sees(
        0,
        "shop",
        &About::default(),
        &What::Bootstrapped { listener },
    );
    assert_eq!(broker.causes(70), []);
    assert_eq!(broker.suspected(70), [Cause::NeverArrives]);
    broker.state.listeners.push(ListenerState {
        name: "OUTSIDE".to_owned(),
        advertises_own_loopback: false,
        arrived_from: Some([client("shop").host].into()),
        lacking_on: [].into(),
    });
    assert_eq!(broker.suspected(70), []);
}

#[test]
fn a_brief_request_for_a_missing_topic_counts_only_if_it_is_misspelt() {
    let unknown = refused(ApiKey::Metadata, ResponseError::UnknownTopicOrPartition);
    for (topic, nearest, requests, findings) in [
        ("oders", "orders", 1, 1),
        ("shop.ordres", "shop.orders", 1, 1),
        ("Page_Views", "page-views", 1, 1),
        ("orders2", "orders", 3, 0),
        ("sales-us", "sales-uk", 3, 0),
        ("topicA", "topicB", 3, 0),
    ] {
        let (mut broker, nearest) = (Broker::default(), Some(nearest.to_owned()));
        broker
            .state
            .topics
            .insert(topic.to_owned(), TopicProblem::Missing { nearest });
        for _ in 0..requests {
            broker.sees(0, "kcat", &About::topic(topic), &unknown);
        }
        assert_eq!(broker.causes(1).len(), findings, "{topic}");
        assert_eq!(broker.suspected(1).len(), 1 - findings, "{topic}");
    }
}

#[test]
fn a_created_lookalike_counts_while_a_consumer_waits_at_the_other_name() {
    for (read, written, findings, suspected) in [
        (&["orders"][..], &["ordres"][..], 1, 0),
        (&["ordres"], &["orders"], 1, 0),
        (&[], &["ordres"], 0, 1),
        (&["orders"], &["ordres", "orders"], 0, 1),
        (&["orders", "ordres"], &[], 0, 1),
        (&["ordres"], &["ordres"], 0, 0),
    ] {
        let mut broker = Broker::default();
        broker
            .state
            .lookalikes
            .insert("ordres".into(), "orders".into());
        broker.state.groups.groups.push(groups::GroupReport {
            members: 1,
            topics: read.iter().map(|&name| name.to_owned()).collect(),
            ..Default::default()
        });
        broker.sees(0, "shop", &About::topic("ordres"), &What::AutoCreated);
        for topic in written {
            broker.sees(1, "shop", &About::topic(topic), &What::Wrote);
        }
        let counts = (broker.causes(2).len(), broker.suspected(2).len());
        assert_eq!(counts, (findings, suspected), "{read:?} {written:?}");
    }
}

#[test]
fn a_user_learns_that_it_was_denied_and_nothing_of_the_denials_of_others() {
    let mut broker = Broker::default();
    let denied = What::Denied(Denial {
        api_key: ApiKey::Fetch as i16,
        operation: "Read".to_owned(),
        is_explicit: true,
    });
    broker.sees(0, "shop", &About::topic("orders"), &denied);
    for (user, topic, is_told) in [("User:alice", "other", true), ("User:bob", "orders", false)] {
        let mut report = broker.report(1);
        let may_describe = &|resource: Resource<'_>| resource == Resource::Topic(topic);
        report.restrict(&Viewer {
            user,
            may_describe,
            mask_key: Some(&MaskKey::new(b"secret")),
        });
        assert_eq!((report.hides_own_denial, report.events), (is_told, vec![]));
    }
}

#[test]
fn every_refusal_that_is_logged_is_told() {
    let about = About::topic("orders");
    let everything = Scope {
        group: None,
        topic: about.topic.clone(),
    };
    for api in [
        ApiKey::CreateTopics,
        ApiKey::Produce,
        ApiKey::DeleteRecords,
        ApiKey::EndTxn,
    ] {
        let errors = (-1..200).filter_map(ResponseError::try_from_code);
        for error in errors.filter(|it| Attention::of(api as i16, *it) == Attention::RecordAndLog) {
            let what = refused(api, error);
            // A denial and a failed login have events of their own, and a code without a name is never sent.
            // The other three only answer a question.
            if what.error().is_none_or(|name| {
                [
                    "AUTHORIZATION",
                    "SASL",
                    "TOPIC_ALREADY",
                    "GROUP_ID_NOT",
                    "NO_REASSIGNMENT",
                ]
                .iter()
                .any(|part| name.contains(part))
            }) {
                continue;
            }
            let mut broker = Broker::default();
            broker.sees(0, "setup", &about, &what);
            let examination = examine(&[broker.report(1)], &everything);
            assert_eq!(
                examination.findings.len() + examination.remarks.len(),
                1,
                "{api:?} {error:?}"
            );
        }
    }
}

#[test]
fn a_transaction_that_timed_out_was_not_fenced_by_another_producer() {
    let (mut broker, till) = (Broker::default(), About::transactional_id("till"));
    broker.sees(0, "shop", &till, &What::TookTransactionalId);
    broker
        .state
        .groups
        .timed_out
        .push(groups::TimedOutTransaction {
            id: "till".to_owned(),
            count: 1,
            age_ms: 5000,
            ..Default::default()
        });
    // Its producer may have crashed.
    assert_eq!(broker.causes(10), []);
    assert_eq!(broker.suspected(10), [Cause::TransactionTimeout]);
    broker.sees(
        9,
        "shop",
        &till,
        &refused(ApiKey::EndTxn, ResponseError::ProducerFenced),
    );
    let findings = diagnose(&[broker.report(10)]);
    let found = Vec::from_iter(findings.iter().map(|it| (it.cause, it.severity)));
    assert_eq!(found, [(Cause::TransactionTimeout, Severity::Problem)]);
    assert_eq!(broker.suspected(10), []);
    // The next transaction has timed out too, and its producer does not know yet.
    broker.sees(9, "shop", &till, &What::TookTransactionalId);
    broker.state.groups.timed_out[0].count = 2;
    assert_eq!(broker.causes(20), [Cause::TransactionTimeout]);
}

#[test]
fn one_request_for_a_missing_topic_counts_only_if_its_consumer_never_joins() {
    let mut broker = Broker::default();
    let missing = TopicProblem::Missing { nearest: None };
    broker.state.topics.insert("optional".to_owned(), missing);
    let unknown = refused(ApiKey::Metadata, ResponseError::UnknownTopicOrPartition);
    broker.sees(0, "rdkafka", &About::topic("optional"), &unknown);
    broker.sees(0, "rdkafka", &About::default(), &What::SoughtCoordinator);
    assert_eq!(broker.causes(2), []);
    assert_eq!(broker.causes(20), [Cause::UnknownTopic]);
    broker.state.groups.groups.push(groups::GroupReport {
        members: 1,
        clients: vec![client("rdkafka")],
        ..Default::default()
    });
    assert_eq!(broker.causes(20), []);
}

#[test]
fn a_listener_that_a_broker_lacks_is_a_problem_once_clients_use_it() {
    for (arrived, lacking_on, causes) in [
        (&["10.0.0.7"][..], &[3][..], &[Cause::MissingListener][..]),
        (&["10.0.0.7"], &[], &[]),
        (&[], &[3], &[]),
    ] {
        let mut broker = Broker::default();
        broker.state.listeners.push(ListenerState {
            name: "OUTSIDE".to_owned(),
            advertises_own_loopback: false,
            arrived_from: Some(arrived.iter().map(ToString::to_string).collect()),
            lacking_on: lacking_on.iter().copied().collect(),
        });
        assert_eq!(broker.causes(1), causes);
    }
}
