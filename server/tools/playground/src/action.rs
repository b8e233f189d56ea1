//! The actions that the page's user or a lesson can perform on the cluster.

use serde::{Deserialize, Serialize};

use crate::plan::{BROKERS, CONTROLLER};
use crate::view::{Process, View};

/// The maximum number of records per request, and (below) per second.
const MAX_COUNT: u32 = 500;
const MAX_RATE: u32 = 200;

/// One action. As JSON: `{"do": "kill", "broker": 1}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) enum Action {
    /// Kills a broker, simulating a crash.
    Kill {
        broker: i32,
    },
    /// Restarts a broker that is down, with its existing data.
    Start {
        broker: i32,
    },
    /// Pauses a broker.
    Freeze {
        broker: i32,
    },
    /// Resumes a frozen broker.
    Thaw {
        broker: i32,
    },
    /// Blocks or unblocks the traffic from one node to another.
    Cut {
        from: i32,
        to: i32,
        cut: bool,
    },
    /// Lets a held follower catch up, and holds the fetch that would tell the leader so. Only lessons use this.
    #[serde(skip)]
    CatchUpUnseen {
        leader: i32,
        follower: i32,
    },
    /// Cuts a broker off from all other nodes, in both directions.
    Isolate {
        broker: i32,
    },
    /// Restores the cut links of a broker.
    Reconnect {
        broker: i32,
    },
    /// Restores all cut and throttled links.
    Heal,
    /// Throttles a broker's replica fetches, or removes the throttle.
    Slow {
        broker: i32,
        slow: bool,
    },
    /// Produces records now.
    Produce {
        /// The number of records, which are sent in one request.
        count: u32,
        /// 0, 1, or -1 for all. Defaults to the page's setting.
        #[serde(default)]
        acks: Option<i16>,
        /// The broker to send the request to. Defaults to the leader.
        #[serde(default)]
        to: Option<i32>,
        /// The prefix of the record values. Defaults to `m`.
        #[serde(default)]
        prefix: Option<String>,
    },
    /// Fetches once, as a consumer with `client.rack` does.
    Consume {
        /// The broker in whose rack the consumer is.
        beside: i32,
        offset: i64,
    },
    /// Fetches once from the leader, as a consumer that believes in this leader epoch. Only lessons use this.
    #[serde(skip)]
    FetchInEpoch {
        offset: i64,
        leader_epoch: i32,
    },
    /// Sends OffsetForLeaderEpoch to the leader, as a consumer that has heard of an election. Only lessons use this.
    #[serde(skip)]
    AskEndOfEpoch {
        leader_epoch: i32,
    },
    /// Sets the rate of the background producer, in records per second.
    Rate {
        /// 0 stops the producer.
        per_second: u32,
    },
    /// Sets `acks` for all later produce requests.
    Acks {
        /// 0, 1 or -1 for all.
        acks: i16,
    },
    /// Sets `min.insync.replicas` of the topic.
    MinIsr {
        value: i32,
    },
    /// Sets `unclean.leader.election.enable` of the topic.
    Unclean {
        on: bool,
    },
    /// Runs a preferred leader election.
    Elect,
    Lesson {
        name: String,
    },
    /// Runs the lesson's next step.
    Next,
    /// Leaves the lesson, and undoes its faults and settings.
    Leave,
}

impl Action {
    /// Whether the action would fail only because its result is there already. A lesson's step then skips it.
    pub(crate) fn is_in_effect(&self, view: &View, process: impl Fn(i32) -> Process) -> bool {
        match self {
            Action::Kill { broker } => process(*broker) == Process::Down,
            Action::Start { broker } => process(*broker) != Process::Down,
            Action::Elect => view
                .decided()
                .is_some_and(|decided| decided.leader == decided.replicas.first().copied()),
            _ => false,
        }
    }

    /// Checks the ids and ranges, which deserializing does not.
    ///
    /// # Errors
    /// A sentence that says what is wrong.
    pub(crate) fn check(&self) -> Result<(), String> {
        let broker = |id: i32| {
            if BROKERS.contains(&id) {
                Ok(())
            } else {
                Err(format!("there is no broker {id}"))
            }
        };
        let node = |id: i32| if id == CONTROLLER { Ok(()) } else { broker(id) };
        let acks = |acks: i16| match acks {
            -1..=1 => Ok(()),
            other => Err(format!("acks must be 0, 1 or -1 (all), not {other}")),
        };
        match self {
            Action::Kill { broker: id }
            | Action::Start { broker: id }
            | Action::Freeze { broker: id }
            | Action::Thaw { broker: id }
            | Action::Isolate { broker: id }
            | Action::Reconnect { broker: id }
            | Action::Consume { beside: id, .. }
            | Action::Slow { broker: id, .. } => broker(*id),
            Action::Cut { from, to, .. } if from == to => {
                Err("a link must connect two different nodes".to_owned())
            }
            Action::Cut { from, to, .. } => node(*from).and_then(|()| node(*to)),
            Action::Produce {
                count,
                acks: given,
                to,
                ..
            } => {
                if !(1..=MAX_COUNT).contains(count) {
                    return Err(format!(
                        "count must be 1 to {MAX_COUNT} records, not {count}"
                    ));
                }
                given.map_or(Ok(()), acks)?;
                to.map_or(Ok(()), broker)
            }
            Action::Rate { per_second } if *per_second > MAX_RATE => Err(format!(
                "the rate must be at most {MAX_RATE} records a second"
            )),
            Action::Acks { acks: given } => acks(*given),
            Action::MinIsr { value } if !(1..=3).contains(value) => {
                Err("min.insync.replicas must be 1, 2 or 3 in the playground".to_owned())
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::view::tests::{elect, healthy};

    fn read(json: &str) -> Result<Action, String> {
        let action: Action = serde_json::from_str(json).map_err(|error| error.to_string())?;
        action.check()?;
        Ok(action)
    }

    #[test]
    fn what_the_user_has_done_already_is_in_effect() {
        let mut view = healthy([0, 0, 0], 0);
        let (kill, start) = (Action::Kill { broker: 1 }, Action::Start { broker: 1 });
        for (process, is_down) in [(Process::Down, true), (Process::Frozen, false)] {
            assert_eq!(kill.is_in_effect(&view, |_| process), is_down);
            assert_eq!(start.is_in_effect(&view, |_| process), !is_down);
        }
        assert!(Action::Elect.is_in_effect(&view, |_| Process::Running));
        elect(&mut view, 0, Some(2), 1, &[1, 2, 3]);
        assert!(!Action::Elect.is_in_effect(&view, |_| Process::Running));
    }

    #[test]
    fn actions_are_read_and_nonsense_is_refused() {
        assert_eq!(
            read(r#"{"do":"kill","broker":1}"#),
            Ok(Action::Kill { broker: 1 })
        );
        assert_eq!(
            read(r#"{"do":"min-isr","value":2}"#),
            Ok(Action::MinIsr { value: 2 })
        );
        assert!(read(r#"{"do":"cut","from":1,"to":3001,"cut":true}"#).is_ok());
        for wrong in [
            r#"{"do":"kill","broker":4}"#,
            r#"{"do":"cut","from":1,"to":1,"cut":true}"#,
            r#"{"do":"produce","count":0}"#,
            r#"{"do":"produce","count":1,"acks":2}"#,
            r#"{"do":"rate","per_second":100000}"#,
            r#"{"do":"min-isr","value":0}"#,
            r#"{"do":"format"}"#,
            "kill",
        ] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }
}
