//! Picks and words the few requests and events that explain a failure.

use std::collections::BTreeMap;

use highwater_diagnosis::text::counted;
use serde::Serialize;

use crate::requests::{FaultKind, Request};

const REQUESTS_BEFORE: usize = 2;
const REQUESTS_AFTER: usize = 7;
const MAX_EVENTS: usize = 8;
const MAX_PARTITIONS: usize = 3;

/// Something that the drill did, or that happened to the application's process.
#[derive(Debug, Clone)]
pub(crate) struct Event {
    /// The id of the latest request at that time.
    pub(crate) after: u64,
    /// In ms since 1970.
    pub(crate) time: i64,
    pub(crate) text: String,
}

#[derive(Debug, Serialize)]
pub(crate) struct Line {
    /// The time since the first line.
    pub(crate) ms: i64,
    pub(crate) text: String,
}

fn describe(request: &Request) -> String {
    let places = request.partitions.iter().take(MAX_PARTITIONS).map(|it| {
        let records = it
            .records
            .map(|count| format!(", {}", counted(count, "record")));
        let offset = it.offset.map(|offset| format!(" at offset {offset}"));
        let (records, offset) = (records.unwrap_or_default(), offset.unwrap_or_default());
        format!(" {}-{}{records}{offset}", it.topic, it.partition)
    });
    let mut places = Vec::from_iter(places);
    places.extend((request.partitions.len() > MAX_PARTITIONS).then(|| " ...".to_owned()));
    let end = match request.commit {
        Some(true) => " (commit)",
        Some(false) => " (abort)",
        None => match request.acks {
            Some(0) => " (acks=0)",
            Some(1) => " (acks=1)",
            _ => "",
        },
    };
    let outcome = match (&request.error, request.answered) {
        (Some(error), _) => error,
        (None, true) => "ok",
        (None, false) => "no response",
    };
    let fault = match request.fault {
        Some(FaultKind::Fail) => "  <- the fault",
        Some(FaultKind::Disconnect) => "  <- the drill closed the connection",
        Some(FaultKind::Hold) => "  <- held by the drill",
        None => "",
    };
    format!("{}{}{end}: {outcome}{fault}", request.api, places.join(";"))
}

/// The requests around the fault, which came after the request `mark`, and the events.
pub(crate) fn tell(requests: &BTreeMap<u64, Request>, events: &[Event], mark: u64) -> Vec<Line> {
    let is_routine = |it: &&Request| match it.error.as_deref() {
        None => it.api.ends_with("Heartbeat") || it.api == "OffsetFetch",
        Some(error) => error == "MEMBER_ID_REQUIRED",
    };
    let mut all = Vec::from_iter(requests.values().filter(|it| !is_routine(it)));
    all.dedup_by_key(|it| describe(it));
    let fault = all.iter().position(|it| it.id > mark && it.fault.is_some());
    let fault = fault.unwrap_or_else(|| all.partition_point(|it| it.id <= mark));
    let end = all.len().min(fault + REQUESTS_AFTER);
    let last_commit = all[end..].iter().rfind(|it| it.is_commit());
    let told = all[fault.saturating_sub(REQUESTS_BEFORE)..end].iter();
    let told = told.chain(last_commit);
    let mut lines = Vec::from_iter(told.map(|it| (it.time, it.id, describe(it))));
    let events = events.iter().filter(|it| it.after >= mark).take(MAX_EVENTS);
    lines.extend(events.map(|it| (it.time, it.after, it.text.clone())));
    lines.sort_by_key(|(time, id, _)| (*time, *id));
    let start = lines.first().map_or(0, |(time, ..)| *time);
    let line = |(time, _, text)| Line {
        ms: time - start,
        text,
    };
    lines.into_iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Offset;

    #[test]
    fn the_story_has_the_fault_its_surroundings_and_the_last_commit() {
        let request = |id: u64| {
            let is_write = id % 2 == 1;
            let request = Request {
                id,
                time: 10 * id as i64,
                api: if is_write { "Produce" } else { "OffsetCommit" }.to_owned(),
                partitions: vec![Offset {
                    topic: if is_write { "out" } else { "in" }.to_owned(),
                    partition: 0,
                    offset: (!is_write).then_some(id as i64),
                    records: is_write.then_some(2),
                }],
                error: (id == 11).then(|| "INVALID_RECORD".to_owned()),
                fault: (id == 11).then_some(FaultKind::Fail),
                answered: true,
                ..Request::default()
            };
            (id, request)
        };
        let event = Event {
            after: 12,
            time: 125,
            text: "SIGKILL".to_owned(),
        };
        let lines = tell(&(1..=100).map(request).collect(), &[event], 8);
        let texts = Vec::from_iter(lines.iter().map(|it| &*it.text));
        assert_eq!(
            texts[1..5],
            [
                "OffsetCommit in-0 at offset 10: ok",
                "Produce out-0, 2 records: INVALID_RECORD  <- the fault",
                "OffsetCommit in-0 at offset 12: ok",
                "SIGKILL"
            ]
        );
        assert_eq!(texts[10..], ["OffsetCommit in-0 at offset 100: ok"]);
    }
}
