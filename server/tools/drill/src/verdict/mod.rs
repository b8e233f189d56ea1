//! Compares a run's output with the reference, and decides. Nothing here does I/O or knows the time.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use clap::ValueEnum;
use serde::Serialize;
use serde_json::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Guarantee {
    /// No record is lost; duplicates are only counted
    AtLeastOnce,
    /// No record is lost or duplicated, as a read_committed consumer sees the output
    ExactlyOnce,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Verdict {
    Passed,
    Lost,
    Doubled,
    Reordered,
    CheckFailed,
    /// The application stopped making progress. That breaks no promise: it may only be waiting before a retry.
    Stuck,
    /// The output cannot be compared with the reference, or the drill itself has failed.
    NotJudged,
    FaultNotReached,
}

impl Verdict {
    /// Whether the application has been shown to break its promise.
    pub(crate) fn is_broken(self) -> bool {
        matches!(
            self,
            Self::Lost | Self::Doubled | Self::Reordered | Self::CheckFailed
        )
    }

    pub(crate) fn needs_explaining(self) -> bool {
        !matches!(self, Self::Passed | Self::FaultNotReached)
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Passed => "passed",
            Self::Lost => "lost",
            Self::Doubled => "duplicated",
            Self::Reordered => "reordered",
            Self::CheckFailed => "check failed",
            Self::Stuck => "stuck",
            Self::NotJudged => "not judged",
            Self::FaultNotReached => "fault not reached",
        })
    }
}

/// An output record, as far as the comparison sees it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Item {
    pub(crate) topic: String,
    pub(crate) id: String,
}

/// An item in an output. An output lists each partition in the order of its offsets.
#[derive(Debug, Clone)]
pub(crate) struct Delivery {
    pub(crate) item: Item,
    pub(crate) partition: i32,
    /// The record's key as JSON.
    pub(crate) key: String,
    /// The [`words`] of its value.
    pub(crate) words: String,
    /// Whether it has all fields of `--id`. If not, it looks like other records, and only their number is compared.
    pub(crate) has_id: bool,
}

/// The runs of letters and digits in a value, each between spaces. They stay the same when the value is quoted in another.
pub(crate) fn words(value: &Value) -> String {
    let text = value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned);
    let words = text
        .split(|it: char| !it.is_alphanumeric())
        .filter(|it| !it.is_empty());
    format!(" {} ", Vec::from_iter(words).join(" "))
}

/// A difference from the reference that a scenario's fault causes even in a correct application.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Allowance {
    /// Writes in flight overtake one that fails for good. It is enough that a replay restores the order.
    ReplayedOrder,
    /// Records are in another partition, which the output may name. It is enough that their number is right.
    MovedRecords,
}

/// The output that a run should have.
#[derive(Debug, Default)]
pub(crate) struct Expected {
    /// Without the duplicates that only one of the two runs without faults had.
    items: Vec<Item>,
    /// The [`words`] of each item's value, and of each input record's.
    words: BTreeMap<Item, String>,
    pub(crate) input_words: Vec<String>,
    /// The [`words`] of all values in each topic.
    topics: BTreeMap<String, String>,
    /// The topics and keys whose order is judged.
    pub(crate) ordered: BTreeSet<(String, String)>,
}

#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Comparison {
    /// How many records the output has.
    #[serde(skip)]
    pub(crate) count: usize,
    pub(crate) missing: Vec<Item>,
    /// An entry for each copy too many.
    pub(crate) duplicates: Vec<Item>,
    /// The first deliveries that came after a later record of their key.
    pub(crate) reordered: Vec<Item>,
    /// What the reference does not have.
    pub(crate) unexpected: Vec<Item>,
    /// The records that may stand for missing ones of another topic.
    pub(crate) dead_letters: Vec<Item>,
}

fn counts<'a>(items: impl Iterator<Item = &'a Item>) -> BTreeMap<&'a Item, usize> {
    let mut counts = BTreeMap::new();
    items.for_each(|item| *counts.entry(item).or_default() += 1);
    counts
}

/// Takes one from the count of `item`, if any is left.
fn take(counts: &mut BTreeMap<&Item, usize>, item: &Item) -> bool {
    let count = counts.get_mut(item).filter(|count| **count > 0);
    count.map(|count| *count -= 1).is_some()
}

/// How many of `values`, which are [`words`], have a quotation of their own in the dead letters.
fn count_quoted<'a>(values: impl Iterator<Item = &'a String>, dead_letters: &[&Delivery]) -> usize {
    let mut text = Vec::from_iter(dead_letters.iter().map(|it| &*it.words)).join("|");
    let mut values = Vec::from_iter(values);
    // A short value must not use up the quotation of a longer one that contains it.
    values.sort_by_key(|it| Reverse(it.len()));
    let mut count = 0;
    for value in values {
        if let Some(start) = text.find(value.as_str()) {
            text.replace_range(start..start + value.len(), " | ");
            count += 1;
        }
    }
    count
}

/// The topics and keys that have an order, because their records are in one partition.
pub(crate) fn keys_in_one_partition(output: &[Delivery]) -> BTreeSet<(String, String)> {
    let mut places = BTreeMap::<_, BTreeSet<_>>::new();
    for it in output {
        let key = (it.item.topic.clone(), it.key.clone());
        places.entry(key).or_default().insert(it.partition);
    }
    places.retain(|_, partitions| partitions.len() == 1);
    places.into_keys().collect()
}

impl Expected {
    /// What two runs without faults agree on, or `None` if one has a record that the other lacks.
    pub(crate) fn of(first: &[Delivery], second: &[Delivery]) -> Option<Self> {
        let [all, mut left] = [first, second].map(|it| counts(it.iter().map(|it| &it.item)));
        if !all.keys().eq(left.keys()) {
            return None;
        }
        let items = first.iter().map(|it| &it.item);
        let mut topics = BTreeMap::<String, String>::new();
        for Delivery { item, words, .. } in first {
            topics
                .entry(item.topic.clone())
                .or_default()
                .push_str(words);
        }
        Some(Self {
            topics,
            items: items.filter(|it| take(&mut left, it)).cloned().collect(),
            words: first
                .iter()
                .map(|it| (it.item.clone(), it.words.clone()))
                .collect(),
            ..Self::default()
        })
    }

    pub(crate) fn count(&self) -> usize {
        self.items.len()
    }

    /// How many records look like an earlier one.
    pub(crate) fn ambiguous(&self) -> usize {
        self.items.len() - counts(self.items.iter()).len()
    }

    /// Like [`compare`](Self::compare), without the differences that `allowance` excuses.
    pub(crate) fn compare_with(
        &self,
        output: &[Delivery],
        allowance: Option<Allowance>,
    ) -> Comparison {
        let mut found = self.compare(output);
        match allowance {
            Some(Allowance::ReplayedOrder) => {
                let mut seen = BTreeSet::new();
                let latest = output.iter().rev().filter(|it| seen.insert(&it.item));
                let mut latest = Vec::from_iter(latest.cloned());
                latest.reverse();
                if self.reordered(&latest).is_empty() {
                    found.reordered.clear();
                }
            }
            Some(Allowance::MovedRecords) if found.missing.len() == found.unexpected.len() => {
                (found.missing, found.unexpected) = Default::default();
            }
            _ => {}
        }
        found
    }

    /// Whether the dead letters quote each of `absent`, or as many input records.
    fn are_quoted(&self, absent: &[&Item], dead_letters: &[&Delivery]) -> bool {
        let own = absent.iter().filter_map(|it| self.words.get(*it));
        count_quoted(own, dead_letters) == absent.len()
            || count_quoted(self.input_words.iter(), dead_letters) >= absent.len()
    }

    /// Every record in a topic that the reference leaves empty is a dead letter. If the input has a bad record, the topic
    /// of the dead letters is not empty, and shows by having records too many while another topic lacks some.
    pub(crate) fn compare(&self, output: &[Delivery]) -> Comparison {
        let is_in_new_topic = |delivery: &Delivery| !self.topics.contains_key(&delivery.item.topic);
        let found = self.compare_apart_from(output, is_in_new_topic);
        let surplus = found.duplicates.iter().chain(&found.unexpected);
        let lacking = BTreeSet::from_iter(found.missing.iter().map(|item| &item.topic));
        let suspects = BTreeSet::from_iter(surplus.filter(|item| !lacking.contains(&item.topic)));
        if lacking.is_empty() || suspects.is_empty() {
            return found;
        }
        let mut found = self.compare_apart_from(output, |delivery| {
            is_in_new_topic(delivery)
                || (suspects.contains(&delivery.item) && self.has_new_quotation(delivery))
        });
        // A record with neither an id nor a quotation may be a duplicate as well as a dead letter.
        let is_obscure = |delivery: &&Delivery| {
            !delivery.has_id
                && suspects.contains(&delivery.item)
                && self.quotations(delivery).next().is_none()
        };
        let obscure = BTreeSet::from_iter(
            output
                .iter()
                .filter(is_obscure)
                .map(|delivery| &delivery.item),
        );
        let letters = found
            .duplicates
            .extract_if(.., |item| obscure.contains(&*item));
        found.dead_letters.extend(letters);
        found
    }

    /// The values of the input and of other output topics that `delivery` contains.
    fn quotations<'a>(&'a self, delivery: &'a Delivery) -> impl Iterator<Item = &'a String> {
        let others = self
            .words
            .iter()
            .filter(|(item, _)| item.topic != delivery.item.topic);
        let values = others.map(|(_, words)| words).chain(&self.input_words);
        values.filter(|value| delivery.words.contains(*value))
    }

    /// Whether `delivery` quotes a record that its topic does not quote without faults. A duplicate does not.
    fn has_new_quotation(&self, delivery: &Delivery) -> bool {
        let usual = self.topics.get(&delivery.item.topic);
        self.quotations(delivery)
            .any(|value| usual.is_none_or(|usual| !usual.contains(value)))
    }

    fn compare_apart_from(
        &self,
        output: &[Delivery],
        is_dead_letter: impl Fn(&Delivery) -> bool,
    ) -> Comparison {
        let mut comparison = Comparison::default();
        let mut due = counts(self.items.iter());
        let (mut strange, mut dead_letters) = (Vec::new(), Vec::new());
        for delivery @ Delivery { item, .. } in output {
            if is_dead_letter(delivery) {
                dead_letters.push(delivery);
                strange.push(item);
            } else if !due.contains_key(item) {
                strange.push(item);
            } else if !take(&mut due, item) {
                comparison.duplicates.push(item.clone());
            }
        }
        // A record in another output topic, such as one for dead letters, has been delivered.
        let mut elsewhere = BTreeMap::<&str, Vec<&Item>>::new();
        for item in strange {
            elsewhere.entry(&item.id).or_default().push(item);
        }
        let dead = BTreeSet::from_iter(dead_letters.iter().map(|letter| &letter.item));
        let is_dead = |item: &Item| dead.contains(item);
        // These include the records that are dead letters themselves, so that no letter counts twice.
        let mut absent = Vec::new();
        for item in self.items.iter().filter(|it| take(&mut due, it)) {
            let moved = elsewhere.get_mut(&*item.id).and_then(Vec::pop);
            absent.extend(moved.is_none_or(is_dead).then_some(item));
            comparison
                .missing
                .extend(moved.is_none().then(|| item.clone()));
        }
        let others = elsewhere.into_values().flatten();
        comparison.unexpected = others.filter(|it| !is_dead(it)).cloned().collect();
        if !dead_letters.is_empty() && self.are_quoted(&absent, &dead_letters) {
            comparison.missing.clear();
        }
        comparison.dead_letters = dead_letters.iter().map(|it| it.item.clone()).collect();
        comparison.count = output.len();
        comparison.reordered = self.reordered(output);
        comparison
    }

    fn reordered(&self, output: &[Delivery]) -> Vec<Item> {
        if self.ordered.is_empty() {
            return Vec::new();
        }
        let mut ranks = BTreeMap::new();
        for (rank, item) in self.items.iter().enumerate() {
            ranks.entry(item).or_insert(rank);
        }
        let keys = &self.ordered & &keys_in_one_partition(output);
        let mut highest = BTreeMap::from_iter(keys.into_iter().map(|key| (key, 0)));
        let mut late = Vec::new();
        for Delivery { item, key, .. } in output {
            // The rank is removed, so that only the first delivery counts.
            if let Some(rank) = ranks.remove(item)
                && let Some(highest) = highest.get_mut(&(item.topic.clone(), key.clone()))
            {
                late.extend((rank < *highest).then(|| item.clone()));
                *highest = rank.max(*highest);
            }
        }
        late
    }
}

/// How far a scenario has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Course {
    /// The fault has happened, and the whole input has been written.
    Completed,
    /// The application did not do what the fault needs. A part of the input may be unwritten.
    FaultNotReached,
    /// The application stopped making progress. A part of the input may be unwritten.
    TimedOut,
}

/// What is known of a run besides its output.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Evidence {
    pub(crate) course: Course,
    /// The application will not read any of the input again: it has committed all of it, or resumes at its end.
    pub(crate) has_moved_on: bool,
    pub(crate) has_check_failed: bool,
    /// The application has written to a topic that the drill does not read, and that it left alone without faults.
    pub(crate) has_other_output: bool,
}

pub(crate) fn verdict(guarantee: Guarantee, found: &Comparison, evidence: Evidence) -> Verdict {
    let is_exact = guarantee == Guarantee::ExactlyOnce;
    let (missing, unexpected) = (found.missing.len(), found.unexpected.len());
    // Each unexpected record may be a missing one with other content, such as another timestamp.
    // And a dead letter may stand for any number of them.
    let is_short =
        missing > unexpected && !evidence.has_other_output && found.dead_letters.is_empty();
    if is_short && evidence.has_moved_on {
        Verdict::Lost
    } else if is_exact && !found.duplicates.is_empty() {
        Verdict::Doubled
    } else if !found.reordered.is_empty() {
        Verdict::Reordered
    } else if evidence.has_check_failed && evidence.has_moved_on {
        Verdict::CheckFailed
    } else if evidence.course == Course::FaultNotReached {
        Verdict::FaultNotReached
    } else if is_short || evidence.has_check_failed || evidence.course == Course::TimedOut {
        Verdict::Stuck
    } else if missing > 0 || (is_exact && unexpected > 0) {
        Verdict::NotJudged
    } else {
        Verdict::Passed
    }
}

#[cfg(test)]
mod tests;
