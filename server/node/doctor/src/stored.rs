//! The records at which groups stand: which to ask the leaders for, and what to say of them.

use highwater_diagnosis::stored::{Content, Data, Framing, MAX_PLACES, Place};
use highwater_diagnosis::text::duration;
use highwater_diagnosis::{Query, Report};

use crate::Scope;
use crate::cluster::Cluster;
use crate::lag::{self, Lag, Status};
use crate::times::SETTLE_MS;
use crate::words::counted;

/// A second query for all brokers, if groups stand before records. Add each answer's `stored` to any of `reports`.
pub fn follow_up(reports: &[Report], scope: &Scope) -> Option<Query> {
    let cluster = Cluster::of(reports);
    let lags = cluster
        .groups()
        .flat_map(|group| lag::of_group(&cluster, group));
    let stands = |lag: &Lag<'_>| {
        lag.member.is_none()
            || lag.waiting() == 0
            || (lag.status != Status::CaughtUp
                && lag
                    .commit
                    .is_none_or(|commit| commit.unchanged_ms >= SETTLE_MS))
    };
    let mut lags = Vec::from_iter(lags.filter(|lag| lag.offset < lag.log.end && stands(lag)));
    lags.sort_by_key(|lag| {
        (
            scope.group.as_ref() != Some(&lag.group.id),
            scope.topic.as_deref() != Some(lag.topic),
            lag.status.rank(),
        )
    });
    let places = lags.iter().take(MAX_PLACES).map(|lag| Place {
        topic: lag.topic.to_owned(),
        partition: lag.log.partition,
        offset: lag.offset,
    });
    (!lags.is_empty()).then(|| Query::brief(places.collect()))
}

/// A few words for a table.
pub(crate) fn description(content: &Content) -> String {
    match content {
        Content::Data(data) => of_data(data),
        Content::Marker => "a transaction marker, which no consumer gets".to_owned(),
        Content::Aborted => "aborted, so read_committed skips it".to_owned(),
        Content::Compacted => "removed by compaction".to_owned(),
        Content::Unreadable(reason) => format!("unreadable: {reason}"),
    }
}

fn of_data(data: &Data) -> String {
    let framing = |framing| match framing {
        Framing::SchemaId(id) => format!("schema id {id}"),
        Framing::Header => "a schema id in a header".to_owned(),
        Framing::Null | Framing::Plain => "no schema id".to_owned(),
    };
    let mut parts = vec![match data.value {
        Framing::Null => "a null value".to_owned(),
        value => format!(
            "{} with {}",
            counted(data.value_bytes, "byte"),
            framing(value)
        ),
    }];
    if ![Framing::Null, data.value].contains(&data.key) {
        parts.push(format!("key with {}", framing(data.key)));
    }
    parts.extend(data.codec.clone());
    parts.extend(data.age_ms.map(|age_ms| match data.retention_ms {
        Some(limit_ms) if age_ms > limit_ms => {
            format!("{} old, past retention.ms", duration(age_ms))
        }
        Some(limit_ms) => format!(
            "{} old (retention {})",
            duration(age_ms),
            duration(limit_ms)
        ),
        None => format!("{} old", duration(age_ms)),
    }));
    parts.join(", ")
}

/// How a consumer can fail on such a record, as sentences.
pub(crate) fn pitfalls(content: &Content) -> Vec<String> {
    let Content::Data(data) = content else {
        return Vec::new();
    };
    let codec = data.codec.as_ref().filter(|codec| *codec != "gzip");
    let codec = codec.map(|codec| format!("Some libraries, such as KafkaJS and kafka-python, read {codec} only with an extra package."));
    let framing = match (data.key, data.value) {
        (_, Framing::Null) => "A null value is a tombstone, which the application must expect.",
        (Framing::Plain, _) | (_, Framing::Plain) => {
            "If the consumer expects a schema id, it fails with \"unknown magic byte\"."
        }
        _ => "A value with a schema id needs a schema registry's deserializer.",
    };
    codec.into_iter().chain([framing.to_owned()]).collect()
}

/// Sentences for a finding, with a space before them. Without the record, the topic's writers tell the codec.
pub(crate) fn explanation(cluster: &Cluster<'_>, topic: &str, content: Option<&Content>) -> String {
    match content {
        Some(content) => [
            vec![format!(" The record there: {}.", description(content))],
            pitfalls(content),
        ]
        .concat()
        .join(" "),
        None => cluster.topic(topic).codec_doubt(),
    }
}
