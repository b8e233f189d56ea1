//! Turns the nodes' log lines into events.

use serde_json::Value;

use super::{Event, Kind, set};

/// The event for one JSON line of a node's log; `None` if the line is not relevant to the topic.
pub(crate) fn of_log(node: &str, line: &str, topic: &str) -> Option<Event> {
    let line: Value = serde_json::from_str(line).ok()?;
    let field = |name: &str| match line.get(name) {
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
        None => "?".to_owned(),
    };
    let message = line.get("message")?.as_str()?;
    if message == "fenced a broker that is silent" {
        let text = format!("The controller fences broker {}.", field("broker_id"));
        let rule = "Its heartbeats have stopped for broker.session.timeout.ms, or its connection to the controller \
                    has closed. A fenced broker leads nothing and is in no ISR.";
        return Some(Event::new(Kind::Fenced, text, rule));
    }
    let partition = format!("{topic}-0");
    let is_ours = ["topic_partition", "what"].iter().any(|name| {
        line.get(*name)
            .and_then(Value::as_str)
            .is_some_and(|what| what.contains(&partition))
    });
    if !is_ours {
        return None;
    }
    let epoch = field("leader_epoch");
    Some(match message {
        "leading" => Event::new(
            Kind::Leader,
            format!(
                "{node} leads in leader epoch {epoch}, from its log end offset {} on.",
                field("log_end_offset")
            ),
            "A new leader's log is the truth: it keeps what it has, and notes where its epoch begins.",
        ),
        "following" => Event::new(
            Kind::Follower,
            format!(
                "{node} follows broker {} in leader epoch {epoch}, its own log ends at {}.",
                field("leader"),
                field("log_end_offset")
            ),
            "A follower asks from its log end on and names the epoch of its last record; the leader says where they \
             diverge.",
        ),
        "shrinking the in-sync replicas" => Event::new(
            Kind::Isr,
            format!(
                "{node} asks the controller to take {} out of the ISR (leader epoch {epoch}).",
                set(&numbers(&field("leaving")))
            ),
            "A follower that has not caught up for replica.lag.time.max.ms is out of sync.",
        ),
        "expanding the in-sync replicas" => Event::new(
            Kind::Isr,
            format!(
                "{node} asks the controller to add broker {} to the ISR (leader epoch {epoch}).",
                field("candidate")
            ),
            "It has fetched up to the high watermark, and everything from before the leader epoch.",
        ),
        "the leader's log diverges, truncating" => {
            let (from, to) = (field("log_end_offset"), field("offset"));
            let text = if from == to {
                format!(
                    "{node} has nothing to truncate: its log matches the leader of epoch {epoch} up to its end, {to}."
                )
            } else {
                format!(
                    "{node} truncates its log from {from} to {to}, where it diverges from the leader of epoch {epoch}."
                )
            };
            Event::new(
                Kind::Truncated,
                text,
                "Followers truncate where the leader epochs diverge, never at their high watermark.",
            )
        }
        // The director reports rejected produces, and offset lookups are of no interest.
        "refused"
            if matches!(
                field("who").as_str(),
                "a producer" | "who asks for an offset"
            ) =>
        {
            return None;
        }
        "refused" => Event::new(
            Kind::Fenced,
            format!("{node} refuses {}: {}.", field("who"), field("error")),
            refusal_rule(&field("reason")),
        ),
        _ => return None,
    })
}

fn refusal_rule(reason: &str) -> &'static str {
    match reason {
        "stale_leader_epoch" => {
            "A request with an older leader epoch is fenced: its sender has not heard of the new leader yet."
        }
        "future_leader_epoch" => {
            "The request has a newer leader epoch, so this broker's metadata is stale."
        }
        "stale_broker_epoch" => {
            "A request with a stale broker epoch, from before a restart, is rejected."
        }
        "not_leader" => {
            "Only the leader serves this. A leader that hears neither the controller nor its followers may have been \
             replaced."
        }
        "not_enough_replicas_after_append" => {
            "The ISR shrank below min.insync.replicas after the append: the record is written, but has too few copies."
        }
        "stale_partition_epoch" => {
            "An ISR change that is based on a stale partition epoch is rejected."
        }
        _ => "",
    }
}

/// The numbers in a text such as `[BrokerId(2), BrokerId(3)]`.
fn numbers(text: &str) -> Vec<i32> {
    let parts = text.split(|letter: char| !letter.is_ascii_digit());
    parts.filter_map(|digits| digits.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_of_the_log_that_matter_become_events() {
        let line = r#"{"level":"INFO","message":"refused","reason":"stale_leader_epoch","what":"lesson-1-0","who":"replica 1","error":"leader epoch 0 is older than the current epoch 1"}"#;
        let event = of_log("Broker 2", line, "lesson-1").expect("an event");
        assert_eq!(event.kind, Kind::Fenced);
        assert_eq!(
            event.text,
            "Broker 2 refuses replica 1: leader epoch 0 is older than the current epoch 1."
        );
        assert_eq!(
            of_log("Broker 2", line, "lesson-2"),
            None,
            "of another topic"
        );
        let line = r#"{"message":"shrinking the in-sync replicas","topic_partition":"lesson-1-0","leaving":"[BrokerId(3)]","leader_epoch":"0"}"#;
        let event = of_log("Broker 1", line, "lesson-1").expect("an event");
        assert_eq!(
            event.text,
            "Broker 1 asks the controller to take {3} out of the ISR (leader epoch 0)."
        );
        let line = r#"{"message":"the leader's log diverges, truncating","topic_partition":"lesson-1-0","offset":5,"log_end_offset":7,"leader_epoch":"1"}"#;
        let event = of_log("Broker 1", line, "lesson-1").expect("an event");
        assert!(event.text.contains("from 7 to 5"), "{}", event.text);
        assert_eq!(of_log("Broker 1", "no JSON", "lesson-1"), None);
        assert_eq!(
            of_log("Broker 1", r#"{"message":"flushed"}"#, "lesson-1"),
            None
        );
    }
}
