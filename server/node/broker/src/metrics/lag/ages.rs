//! For how long the oldest unread record of each group has waited, which the partition's leader finds out.
//!
//! That takes a look into the log, so an answer is kept while the group stays at its offset. A group that nobody uses
//! then costs no read at most scrapes.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use highwater_diagnosis::lag::Waiting;
use highwater_host::clock;
use highwater_peer::connections::Connections;
use highwater_peer::offsets::{Place, Places, list_waiting, waiting_in};
use highwater_replication::cluster::ClusterImage;
use highwater_storage::{BrokerId, TopicId};
use tokio::time::{Instant, timeout};

use super::SCRAPE_TIMEOUT;
use super::ends::Ends;
use super::leaders::ask_each;
use super::offsets::Group;
use crate::node::Broker;

/// For how long an answer is kept. Compaction may have removed the record since.
const KEPT: Duration = Duration::from_secs(300);

/// What a leader has answered, or is to answer.
#[derive(Clone, Copy)]
struct Answer {
    waiting: Waiting,
    asked_at: Instant,
    topic_id: TopicId,
    /// The high watermark before the question.
    end: i64,
}

impl Answer {
    /// Whether it also answers the `new` question.
    fn holds_for(&self, new: &Answer) -> bool {
        let holds = match self.waiting {
            Waiting::For(_) => true,
            Waiting::Nothing => self.end == new.end,
            Waiting::Unknown => false,
        };
        holds && self.topic_id == new.topic_id && new.asked_at < self.asked_at + KEPT
    }
}

/// The answers for all places at which a group with a lag goes on.
#[derive(Default)]
pub(in crate::metrics) struct Ages {
    answers: BTreeMap<Place, Answer>,
    /// The places without an answer, until their leaders are asked.
    open: BTreeMap<BrokerId, Places>,
}

impl Ages {
    /// Keeps the answers of the last scrape that still hold, and notes who has to be asked for the others.
    pub(super) fn after(last: &Ages, image: &ClusterImage, groups: &[Group], ends: &Ends) -> Self {
        let (mut ages, asked_at) = (Ages::default(), clock::now());
        for (name, offsets) in groups.iter().flat_map(Group::read_topics) {
            for &(index, offset) in offsets {
                let question = || {
                    let (topic, log) = (image.topic(name)?, ends.of(name, index)?);
                    let place = (Arc::clone(name), index, first_unread(offset?, log)?);
                    let new = Answer {
                        waiting: Waiting::Unknown,
                        asked_at,
                        topic_id: topic.id,
                        end: log.end,
                    };
                    Some((place, new, topic.partition(index)?.leader?))
                };
                let Some((place, new, leader)) = question() else {
                    continue;
                };
                let kept = last.answers.get(&place).filter(|it| it.holds_for(&new));
                if kept.is_none() {
                    let of_leader = ages.open.entry(leader).or_default();
                    let of_partition = of_leader.entry((Arc::clone(name), index)).or_default();
                    of_partition.insert(place.2);
                }
                ages.answers.insert(place, kept.copied().unwrap_or(new));
            }
        }
        ages
    }

    /// Searches this broker's logs, and asks the other leaders.
    pub(super) async fn ask(&mut self, broker: &Broker, image: &ClusterImage, all: &Connections) {
        let mut open = std::mem::take(&mut self.open);
        let own = open.remove(&broker.controller.broker_id());
        let others = ask_each(image, all, open, |client, places| async move {
            let response = client.call(&list_waiting(&places)).await?;
            Ok(waiting_in(&response, &places))
        });
        let own = timeout(SCRAPE_TIMEOUT, search(broker, own.unwrap_or_default()));
        let (own, others) = tokio::join!(own, others);
        for (place, waiting) in own.into_iter().chain(others).flatten() {
            if let Some(answer) = self.answers.get_mut(&place) {
                answer.waiting = waiting;
            }
        }
    }

    /// The age of the first record from `offset` on, in a partition with these ends: zero without one, and `None` if
    /// it is not known.
    pub(super) fn at(
        &self,
        (topic, index): (&Arc<str>, i32),
        offset: i64,
        log: &Range<i64>,
    ) -> Option<Duration> {
        let Some(offset) = first_unread(offset, log) else {
            return Some(Duration::ZERO);
        };
        let answer = self.answers.get(&(Arc::clone(topic), index, offset))?;
        match answer.waiting {
            Waiting::For(age) => Some(age.saturating_add(clock::now() - answer.asked_at)),
            Waiting::Nothing => Some(Duration::ZERO),
            Waiting::Unknown => None,
        }
    }
}

/// Where a group with this offset goes on; `None` at the end.
fn first_unread(offset: i64, log: &Range<i64>) -> Option<i64> {
    Some(offset.max(log.start)).filter(|offset| *offset < log.end)
}

/// What waits at those of `places` that this broker has.
async fn search(broker: &Broker, places: Places) -> Vec<(Place, Waiting)> {
    let (mut names, mut hosted) = (Vec::new(), Vec::new());
    for ((topic, index), offsets) in places {
        let Ok(partition) = broker.replicas.partition(&topic, index) else {
            continue;
        };
        for offset in offsets {
            names.push((Arc::clone(&topic), index, offset));
            hosted.push((Arc::clone(&partition), offset));
        }
    }
    if hosted.is_empty() {
        return Vec::new();
    }
    let found = broker.parts.records.waiting_at(hosted).await;
    names.into_iter().zip(found.unwrap_or_default()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_kept_until_it_may_have_changed() {
        let start = clock::now();
        let answer = |waiting, seconds, topic, end| Answer {
            waiting,
            asked_at: start + Duration::from_secs(seconds),
            topic_id: TopicId(uuid::Uuid::from_u128(topic)),
            end,
        };
        let holds = |waiting, seconds, topic, end| {
            answer(waiting, 0, 1, 7).holds_for(&answer(Waiting::Unknown, seconds, topic, end))
        };
        let record = Waiting::For(Duration::ZERO);
        assert!(holds(record, 299, 1, 8) && holds(Waiting::Nothing, 299, 1, 7));
        assert!(!holds(record, 300, 1, 7) && !holds(record, 1, 2, 7));
        assert!(!holds(Waiting::Nothing, 1, 1, 8) && !holds(Waiting::Unknown, 1, 1, 7));
    }
}
