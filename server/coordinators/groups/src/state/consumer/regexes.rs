//! Subscriptions by regular expression: when the topics are searched, and what follows from the result.

use std::sync::Arc;

use super::describe::named;
use super::search::{RegexMatches, RegexSearch, RegexSearches, VisibleTopics};
use crate::records::ConsumerRecord;
use crate::records::consumer::{ResolvedRegex, TopicNames};
use crate::state::change::Change;
use crate::state::{Action, Effects, GroupShard, Now};

/// The least time between two searches for one group, as in Apache Kafka.
const MIN_SEARCH_INTERVAL_MS: i64 = 10_000;

impl GroupShard {
    /// Stores what a search has found, and raises the group's epoch if that differs from what was stored.
    pub(crate) fn on_regexes_matched(&mut self, matches: RegexMatches, now: Now) -> Effects {
        let mut effects = Effects::default();
        let mut change = self.change(&matches.group_id, now, &mut effects);
        change.store_matches(matches.topics, matches.metadata_offset);
        change.append(None);
        effects
    }
}

impl Change<'_> {
    pub(super) fn search_regexes_if_due(&mut self, visible: &VisibleTopics) {
        if self.is_search_due() {
            self.group.searches.is_running = true;
            self.effects.actions.push(Action::Search(RegexSearch {
                group_id: self.id.clone(),
                regexes: self.group.index.regexes.keys().cloned().collect(),
                cluster: self.cluster.clone(),
                visible: visible.clone(),
            }));
        }
    }

    fn is_search_due(&self) -> bool {
        let (subscribed, resolved) = (&self.group.index.regexes, &self.group.stored.regexes);
        let searches = &self.group.searches;
        if subscribed.is_empty() || searches.is_running {
            return false;
        }
        let has_result = !resolved.is_empty() || !searches.given_up.is_empty();
        let is_new = |regex| !resolved.contains_key(regex) && !searches.given_up.contains(regex);
        let Some(ended_at_ms) = searches.ended_at_ms.filter(|_| has_result) else {
            return true;
        };
        let age_ms = self.now.monotonic_ms - ended_at_ms;
        age_ms > MIN_SEARCH_INTERVAL_MS
            && (subscribed.keys().any(is_new)
                || searches.metadata_offset < Some(self.cluster.topics_created_at)
                || age_ms > self.cluster.config.regex_refresh_interval_ms)
    }

    fn store_matches(&mut self, matches: Vec<(Arc<str>, TopicNames)>, metadata_offset: i64) {
        self.group.searches = RegexSearches {
            is_running: false,
            ended_at_ms: Some(self.now.monotonic_ms),
            metadata_offset: Some(metadata_offset),
            ..RegexSearches::default()
        };
        let (mut has_stored, mut has_other_topics) = (false, false);
        for (regex, topics) in matches {
            let old = self.group.stored.regexes.get(&regex);
            let is_known = old.is_some_and(|old| old.topics == topics);
            if is_known || !self.group.index.regexes.contains_key(&regex) {
                continue;
            }
            has_other_topics |= old.is_some() || !topics.is_empty();
            has_stored = true;
            let resolved = ResolvedRegex {
                topics,
                metadata_offset,
                timestamp_ms: self.now.wall_ms,
            };
            self.put(ConsumerRecord::Regex(regex, Some(Arc::new(resolved))));
        }
        if has_other_topics || (has_stored && self.has_unwanted_target()) {
            self.raise_epoch();
        } else if has_stored {
            self.group.hashed_at = None;
            self.follow_metadata();
        }
    }

    /// Whether a member's target has topics that it no longer subscribes to. That happens when the member switches to
    /// an expression that matches nothing, and other members could use those partitions.
    fn has_unwanted_target(&self) -> bool {
        let (stored, image) = (&self.group.stored, &self.cluster.image);
        stored.members.iter().any(|(member_id, member)| {
            let topics = named(stored.target(member_id).iter(), image);
            topics
                .iter()
                .any(|each| !stored.subscribes(member, &each.topic))
        })
    }

    pub(super) fn drop_unused_regexes(&mut self) {
        let resolved = self.group.stored.regexes.keys();
        let unused = resolved.filter(|regex| !self.group.index.regexes.contains_key(*regex));
        for regex in Vec::from_iter(unused.cloned()) {
            self.put(ConsumerRecord::Regex(regex, None));
        }
    }
}
