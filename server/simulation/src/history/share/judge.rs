//! Judges deliveries and the answers to acknowledgements.

use std::collections::BTreeMap;

use super::delivery::Acknowledge::{self, Accept, Gap, Reject, Release, Renew};
use super::delivery::{Acquired, Delivery, DeliveryId, LeaderAnswer};
use super::losses::{Losses, Stored};
use crate::verdict::{Verdict, ensure, violated};

pub(super) const DONE_STAYS: &str = "nothing accepted or rejected is delivered again";
pub(super) const ONE_OWNER: &str = "a record has one owner";
pub(super) const COUNTS: &str = "delivery counts rise up to the limit";
pub(super) const OWNER_DECIDES: &str = "an owner's acknowledgement is taken";

pub(super) const FINAL: &[Acknowledge] = &[Accept, Reject, Gap];
/// Those that are confirmed only after a write.
pub(super) const WRITTEN: &[Acknowledge] = &[Accept, Reject, Gap, Release];

/// The group's settings.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ShareRules {
    pub(crate) lock_ms: u64,
    pub(crate) delivery_limit: i16,
    pub(crate) is_read_committed: bool,
}

#[derive(Debug)]
pub(crate) struct ShareHistory {
    pub(super) rules: ShareRules,
    pub(super) deliveries: BTreeMap<i64, Vec<Delivery>>,
    /// Each may have raised delivery counts without anybody seeing it.
    unanswered_fetches: i64,
    /// From this offset on, so many of those were over before the records came.
    closed_before: (i64, i64),
    pub(super) stored: Stored,
}

impl ShareHistory {
    pub(crate) fn new(rules: ShareRules) -> Self {
        Self {
            rules,
            deliveries: BTreeMap::new(),
            unanswered_fetches: 0,
            closed_before: (i64::MAX, 0),
            stored: Stored::default(),
        }
    }

    pub(super) fn deliveries_of(&self, offset: i64) -> &[Delivery] {
        self.deliveries.get(&offset).map_or(&[], Vec::as_slice)
    }

    fn delivery(&mut self, DeliveryId(offset, index): DeliveryId) -> &mut Delivery {
        let deliveries = self.deliveries.get_mut(&offset);
        &mut deliveries.expect("an id is that of a delivery")[index]
    }

    fn others(&self, DeliveryId(offset, index): DeliveryId) -> impl Iterator<Item = &Delivery> {
        let all = self.deliveries_of(offset).iter().enumerate();
        all.filter_map(move |(own, delivery)| (own != index).then_some(delivery))
    }

    /// Whether the share partition may have been without its state at some time from `since_ms` on.
    pub(crate) fn may_load_anew(&self, since_ms: u64, losses: Losses<'_>) -> bool {
        self.stored.may_load_anew(since_ms, losses)
    }

    pub(crate) fn on_fetch_sent(&mut self) {
        self.unanswered_fetches += 1;
    }

    pub(crate) fn on_fetch_answered(&mut self) {
        self.unanswered_fetches -= 1;
    }

    /// The broker has seen the close of each connection with an unanswered fetch, and no log has had `offset` yet.
    pub(crate) fn on_all_closed(&mut self, offset: i64) {
        self.closed_before = (offset, self.unanswered_fetches);
    }

    /// How often the offset may have been delivered without anybody seeing it.
    pub(super) fn unseen_deliveries(&self, offset: i64) -> i64 {
        let (first_offset, closed) = self.closed_before;
        self.unanswered_fetches - if offset >= first_offset { closed } else { 0 }
    }

    pub(crate) fn on_delivered(
        &mut self,
        acquired: Acquired,
        by: LeaderAnswer,
        losses: Losses<'_>,
    ) -> Verdict<DeliveryId> {
        let new = Delivery {
            acquired,
            by,
            locked_until_ms: by.answer.asked_ms + self.rules.lock_ms,
            held_until_ms: 0,
            acknowledged: None,
            confirmed: None,
        };
        let (count, limit) = (acquired.delivery_count, self.rules.delivery_limit);
        ensure!(
            (1..=limit).contains(&count),
            COUNTS,
            "{new}, with a limit of {limit}"
        );
        let earlier = self.deliveries_of(acquired.offset).iter();
        for old in earlier.filter(|old| !losses.may_differ(acquired.offset, &old.by, &by)) {
            let binds = |stored: LeaderAnswer| {
                by.must_know(&stored) && !self.stored.may_be_gone(stored.answer.asked_ms, losses)
            };
            ensure!(
                !(old.is_one_of(FINAL) && old.confirmed.is_some_and(binds)),
                DONE_STAYS,
                "{new}, after {old}"
            );
            let is_remembered = by.shares_memory_with(&old.by)
                && by
                    .session_since_ms
                    .is_some_and(|ms| ms < old.by.answer.answered_ms)
                && by.answer.is_after(&old.by.answer)
                && !self.may_load_anew(old.by.answer.asked_ms, losses);
            ensure!(
                count > old.acquired.delivery_count
                    || !(is_remembered || old.stored(&[Release]).is_some_and(binds)),
                COUNTS,
                "{new}, after {old}"
            );
        }
        let deliveries = self.deliveries.entry(acquired.offset).or_default();
        deliveries.push(new);
        Ok(DeliveryId(acquired.offset, deliveries.len() - 1))
    }

    /// The session of the delivery has taken a request that was sent at `asked_ms`, so it was open until then.
    pub(crate) fn on_held(&mut self, id: DeliveryId, asked_ms: u64, losses: Losses<'_>) -> Verdict {
        self.delivery(id).held_until_ms = asked_ms;
        let own = *self.delivery(id);
        let rival = self.others(id).find(|other| {
            let since_ms = own.by.answer.asked_ms.min(other.by.answer.asked_ms);
            own.overlaps(other) && !self.may_load_anew(since_ms, losses)
        });
        match rival {
            Some(rival) => violated!(ONE_OWNER, "{rival}, during the lock of {own}"),
            None => Ok(()),
        }
    }

    pub(crate) fn on_acknowledgement_sent(&mut self, id: DeliveryId, kind: Acknowledge) {
        self.delivery(id).acknowledged = (kind != Renew).then_some(kind);
    }

    /// The acknowledgement has had no effect.
    pub(crate) fn on_dropped(&mut self, id: DeliveryId) {
        self.delivery(id).acknowledged = None;
    }

    /// The broker has refused all these acknowledgements, because it does not take the consumer for the owner of all.
    pub(crate) fn on_refused(
        &mut self,
        ids: &[DeliveryId],
        by: LeaderAnswer,
        losses: Losses<'_>,
    ) -> Verdict {
        let owned_all = ids.iter().all(|id| {
            let own = *self.delivery(*id);
            own.was_owner_at(&by) && !self.may_load_anew(own.by.answer.asked_ms, losses)
        });
        ensure!(
            !owned_all,
            OWNER_DECIDES,
            "{by} refused {ids:?} within their locks"
        );
        ids.iter().for_each(|id| self.on_dropped(*id));
        Ok(())
    }

    pub(crate) fn on_confirmed(
        &mut self,
        id: DeliveryId,
        by: LeaderAnswer,
        losses: Losses<'_>,
    ) -> Verdict {
        let lock_ms = self.rules.lock_ms;
        let own = self.delivery(id);
        if own.acknowledged.is_some() {
            own.confirmed = Some(by);
        } else if own.was_owner_at(&by) {
            own.locked_until_ms = by.answer.asked_ms + lock_ms;
        }
        let own = *own;
        if own.stored(WRITTEN).is_some() {
            self.stored.push(by);
        }
        let rival = self.others(id).find(|other| {
            let stored = other.stored(FINAL);
            let since_ms = stored.map(|stored| stored.answer.asked_ms.min(by.answer.asked_ms));
            since_ms.is_some_and(|since_ms| !self.stored.may_be_gone(since_ms, losses))
                && !losses.may_differ(id.0, &own.by, &other.by)
        });
        match rival.filter(|_| own.stored(FINAL).is_some()) {
            Some(rival) => violated!(ONE_OWNER, "both {rival} and {own}"),
            None => Ok(()),
        }
    }
}
