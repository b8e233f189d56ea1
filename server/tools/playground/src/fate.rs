//! Follows each produce request from its sending on: the broker's answer, where its records were written, and whether
//! an election has lost them. This module does no I/O.

use serde_json::{Value, json};

use crate::narrator::{Event, Kind, set};
use crate::producer::{CONNECTION_LOST, Outcome, acks_name};
use crate::view::{BrokerView, Process, View};

/// Identifies a record in all logs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) offset: i64,
    pub(crate) leader_epoch: i32,
}

/// A produce request, and what has become of it. Its records are one batch, so they share their fate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Produced {
    pub(crate) number: u64,
    /// The values of the first and the last record.
    first: String,
    last: String,
    count: usize,
    /// The broker that the request was sent to.
    broker: Option<i32>,
    /// 0, 1 or -1 for all.
    pub(crate) acks: i16,
    pub(crate) outcome: Outcome,
    /// Where the first record was written, if that is known.
    pub(crate) place: Option<Place>,
    /// Whether the records were written, and the latest leader lacks them.
    is_lost: bool,
}

impl Produced {
    /// A request that is about to be sent.
    pub(crate) fn new(number: u64, values: &[String], broker: Option<i32>, acks: i16) -> Self {
        Produced {
            number,
            first: values.first().cloned().unwrap_or_default(),
            last: values.last().cloned().unwrap_or_default(),
            count: values.len(),
            broker,
            acks,
            outcome: Outcome::Waiting,
            place: None,
            is_lost: false,
        }
    }

    pub(crate) fn is_refused_with(&self, error: &str) -> bool {
        matches!(&self.outcome, Outcome::Refused(name) if name == error)
    }

    pub(crate) fn is_acknowledged(&self) -> bool {
        matches!(self.outcome, Outcome::Acknowledged(_))
    }

    /// Whether the connection was closed before an answer came.
    pub(crate) fn is_disconnected(&self) -> bool {
        matches!(&self.outcome, Outcome::Failed(reason) if reason == CONNECTION_LOST)
    }

    /// The request and its fate as a JSON row for the page.
    pub(crate) fn to_row(&self) -> (String, Value) {
        let (kind, text) = match &self.outcome {
            Outcome::Acknowledged(offset) if self.is_lost => {
                ("lost", format!("lost; was acknowledged at offset {offset}"))
            }
            _ if self.is_lost => ("lost", "lost".to_owned()),
            Outcome::Waiting => ("waiting", "waiting for the answer".to_owned()),
            Outcome::Acknowledged(offset) => ("ok", format!("acknowledged at offset {offset}")),
            Outcome::Sent => ("sent", "sent, no ack expected".to_owned()),
            Outcome::Refused(error) => ("refused", error.clone()),
            Outcome::Failed(reason) => ("failed", reason.clone()),
        };
        let untold = self.place.filter(|_| !self.is_acknowledged());
        let row = json!({
            "first": self.first,
            "count": self.count,
            "broker": self.broker,
            "acks": acks_name(self.acks),
            "kind": kind,
            "text": text,
            // The offset, if the records were written and no answer has said so.
            "written": untold.map(|place| place.offset),
        });
        (format!("produced/{:08}", self.number), row)
    }

    /// Looks for the records at the end of the log that they were sent to.
    fn find_in(&self, view: &View) -> Option<Place> {
        let tail = &view.broker(self.broker?)?.tail;
        let last = tail.iter().find(|record| record.value == self.last)?;
        Some(Place {
            offset: last.offset + 1 - i64::try_from(self.count).ok()?,
            leader_epoch: last.leader_epoch,
        })
    }
}

/// Updates the fate of the requests from a new view. Returns an event if records have just been lost.
pub(crate) fn follow(requests: &mut [Produced], view: &View) -> Option<Event> {
    for request in requests.iter_mut() {
        request.place = request.place.or_else(|| request.find_in(view));
    }
    let (leader, epoch) = (view.acting_leader()?, view.leader_epoch());
    let mut lost = Vec::new();
    for request in requests {
        // A record of the current epoch may be newer than the view.
        if let Some(place) = request.place.filter(|place| place.leader_epoch < epoch) {
            let was_lost = std::mem::replace(&mut request.is_lost, !holds(leader, place));
            if request.is_lost && !was_lost {
                lost.push(&*request);
            }
        }
    }
    loss(&lost, leader.id, epoch)
}

/// Whether a running broker's log has this record, or has deleted it as an old one.
fn holds(broker: &BrokerView, place: Place) -> bool {
    let mut epochs = broker.epochs.iter();
    let written_in = epochs.rfind(|(_, start)| *start <= place.offset);
    Some(place.offset) < broker.log_end_offset
        && written_in.is_none_or(|(epoch, _)| *epoch == place.leader_epoch)
}

fn loss(lost: &[&Produced], leader: i32, epoch: i32) -> Option<Event> {
    let (first, last) = (lost.first()?, lost.last()?);
    let (broker, offset) = (first.broker?, first.place?.offset);
    let (what, them) = match lost.iter().map(|request| request.count).sum() {
        1_usize => (format!("{} is", first.first), "it"),
        // The page follows only the latest requests, and misses some of a fast series with `acks=0`.
        count => (
            format!(
                "At least {count} records, from {} to {}, are",
                first.first, last.last
            ),
            "them",
        ),
    };
    let text = format!(
        "{what} lost. Broker {broker} had written {them} at offset {offset}, and broker {leader} leads in leader epoch \
         {epoch} without {them}."
    );
    let was_acknowledged = |acks| {
        lost.iter()
            .any(|it| it.acks == acks && it.is_acknowledged())
    };
    let rule = if was_acknowledged(-1) {
        "acks=all covers the in-sync replicas. An unclean election takes a leader from outside them, and its log is \
         the truth."
    } else if was_acknowledged(1) {
        "acks=1 promises only that the leader has written a record. What the next leader has not fetched is gone."
    } else {
        "Nothing was acknowledged, so nothing was promised. What the next leader has not fetched is gone."
    };
    Some(Event::new(Kind::Lost, text, rule))
}

/// The event that explains why a broker has turned a request down, if it has.
pub(crate) fn refusal(request: &Produced, view: &View, min_isr: usize) -> Option<Event> {
    let broker = view.broker(request.broker?)?;
    let sent = format!(
        "Produce with acks={} to broker {}",
        acks_name(request.acks),
        broker.id
    );
    if request.is_disconnected() && broker.is_cut_off && broker.process == Process::Running {
        let rule = "A broker that is cut off closes its clients' connections for 2 seconds in every 6, so that they \
                    ask another broker.";
        let text = format!("{sent}: the connection is closed.");
        return Some(Event::new(Kind::Refused, text, rule));
    }
    let Outcome::Refused(error) = &request.outcome else {
        return None;
    };
    let isr = set(view.isr());
    let text = format!("{sent}: {error}. ISR {isr}, min.insync.replicas {min_isr}.");
    Some(Event::new(Kind::Refused, text, refusal_rule(error)))
}

fn refusal_rule(error: &str) -> &'static str {
    match error {
        "NOT_ENOUGH_REPLICAS" => {
            "acks=all is refused before anything is written while the ISR is smaller than min.insync.replicas."
        }
        "NOT_ENOUGH_REPLICAS_AFTER_APPEND" => {
            "The ISR shrank below min.insync.replicas after the record was written, so it has fewer copies than \
             required."
        }
        "NOT_LEADER_OR_FOLLOWER" => {
            "Only the leader accepts writes. Here a leader that hears neither the controller nor its followers \
             refuses them too; in Apache Kafka it accepts them until it hears of the next leader."
        }
        "REQUEST_TIMED_OUT" => {
            "The record is written on the leader, and an in-sync replica did not fetch it in time: the outcome is not known."
        }
        _ => "",
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::view::tests::{elect, healthy};

    /// A request to broker 1 with the one record `m{number}`.
    pub(crate) fn produced(number: u64, acks: i16, outcome: Outcome) -> Produced {
        Produced {
            outcome,
            ..Produced::new(number, &[format!("m{number}")], Some(1), acks)
        }
    }

    /// Broker 1 has m0 to m2. Broker 2 has been elected with the first `kept` of them, and has written up to `end`.
    fn after_election(kept: i64, end: i64) -> View {
        let mut view = healthy([3, end, end], kept);
        elect(&mut view, 1, Some(2), 1, &[2, 3]);
        view.brokers[1].epochs = vec![(0, 0), (1, kept)];
        view
    }

    fn text(request: &Produced) -> Value {
        request.to_row().1["text"].take()
    }

    #[test]
    fn a_record_is_lost_once_when_the_new_leader_lacks_it_or_has_another_there() {
        for end in [2, 3] {
            let mut requests = [1, 2].map(|at| produced(at, 1, Outcome::Acknowledged(at as i64)));
            assert_eq!(follow(&mut requests, &healthy([3, 2, 2], 2)), None);
            let event = follow(&mut requests, &after_election(2, end)).expect("a loss");
            assert_eq!(
                event.text,
                "m2 is lost. Broker 1 had written it at offset 2, and broker 2 leads in leader epoch 1 without it."
            );
            assert!(event.rule.starts_with("acks=1"), "{event:?}");
            assert_eq!(text(&requests[0]), "acknowledged at offset 1");
            assert_eq!(text(&requests[1]), "lost; was acknowledged at offset 2");
            assert_eq!(follow(&mut requests, &after_election(2, end)), None);
        }
    }

    #[test]
    fn a_leader_that_has_not_heard_of_its_election_decides_nothing() {
        let mut view = healthy([3, 2, 2], 2);
        elect(&mut view, 2, Some(2), 1, &[2, 3]);
        let mut requests = [produced(2, 1, Outcome::Acknowledged(2))];
        assert_eq!(follow(&mut requests, &view), None);
    }

    #[test]
    fn a_lost_record_is_back_when_its_broker_is_elected_again() {
        let mut requests = [1, 2].map(|at| produced(at, -1, Outcome::Acknowledged(at as i64)));
        let mut view = after_election(1, 1);
        let event = follow(&mut requests, &view).expect("a loss");
        assert!(
            event
                .text
                .starts_with("At least 2 records, from m1 to m2, are lost.")
        );
        assert!(event.rule.contains("unclean election"), "{event:?}");
        elect(&mut view, 0, Some(1), 2, &[1]);
        view.brokers[0].epochs = vec![(0, 0), (2, 3)];
        assert_eq!(follow(&mut requests, &view), None);
        assert_eq!(text(&requests[1]), "acknowledged at offset 2");
    }

    #[test]
    fn a_record_without_an_acknowledgement_is_found_in_the_log() {
        let mut requests = [2, 3].map(|at| produced(at, -1, Outcome::Waiting));
        follow(&mut requests, &healthy([3, 2, 2], 2));
        let (key, row) = requests[0].to_row();
        assert_eq!(key, "produced/00000002");
        assert_eq!(
            (&row["kind"], &row["written"]),
            (&json!("waiting"), &json!(2))
        );
        let event = follow(&mut requests, &after_election(2, 2)).expect("a loss");
        assert!(event.rule.starts_with("Nothing was acknowledged"));
        assert_eq!(text(&requests[0]), "lost");
        assert_eq!(text(&requests[1]), "waiting for the answer");
    }

    #[test]
    fn a_closed_connection_is_a_refusal_only_of_a_broker_that_is_cut_off() {
        let closed = produced(0, 1, Outcome::Failed(CONNECTION_LOST.to_owned()));
        let mut view = healthy([0, 0, 0], 0);
        assert_eq!(refusal(&closed, &view, 2), None);
        view.brokers[0].is_cut_off = true;
        let event = refusal(&closed, &view, 2).expect("explained");
        assert!(event.rule.contains("closes its clients' connections"));
    }
}
