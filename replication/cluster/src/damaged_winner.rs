//! Passes over the most complete log if its followers could never get past its damage.
//!
//! A log reports the last of its damage that is not known to be committed. If no other reported log has those offsets, a
//! leader with that log would take no `acks=all` write until an operator has given them up. Another log wins instead if
//!
//! - a [witness](crate::witnesses) vouches for it, which shows that those offsets were never committed, or
//! - it has all that comes before the damage, nothing follows that, and no replica that may have a copy is absent.
//!
//! For example, broker 1 ends at 12, and cannot read offset 10. Brokers 2 and 3 end at 10. If one of them is a witness, it
//! wins. Otherwise offset 11 may have been acknowledged, so broker 1 does.

use highwater_types::BrokerId;

use super::log_ends::{LogEnd, LogEndReport};

/// The logs among `reports` that should lead rather than that of `winner`, if any. There are so many `contenders`, and a
/// witness vouches for the `vouched`.
pub(super) fn successors<'a>(
    winner: BrokerId,
    reports: &[(BrokerId, &'a LogEndReport)],
    contenders: usize,
    vouched: &[(BrokerId, &LogEnd)],
) -> Vec<(BrokerId, &'a LogEnd)> {
    let own = reports.iter().find(|(id, _)| *id == winner);
    let Some((end, damage)) = own.and_then(|(_, it)| it.end.as_ref().zip(it.damage.as_ref()))
    else {
        return Vec::new();
    };
    let others = || reports.iter().filter(|(id, _)| *id != winner);
    let (before, with_damage) = (end.cut_at(damage.start), end.cut_at(damage.end));
    let mut logs = others().filter_map(|(_, report)| report.end.as_ref());
    if logs.any(|log| log.continues(&with_damage) != Some(false)) {
        return Vec::new();
    }
    let is_lost_end = damage.end == end.offset && reports.len() == contenders;
    let sound = others().filter(|(_, report)| report.damage.is_none());
    let whole = sound.filter_map(|&(id, report)| Some((id, report.whole_log()?)));
    Vec::from_iter(whole.filter(|(id, log)| {
        vouched.iter().any(|(it, _)| it == id)
            || (is_lost_end && log.continues(&before) == Some(true))
    }))
}
