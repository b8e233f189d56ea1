//! The damaged batches that a log is known to have.
//!
//! The list is in memory only. After a restart, the next read finds the damage again.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use crate::errors::ReadError;
use crate::log::callback::Callback;
use crate::segment::check::{DamagedBytes, Shape};

/// Offsets of a log that cannot be read, because their batches are damaged.
#[derive(Debug, Clone, Default, PartialEq, Eq, thiserror::Error)]
#[error("the offsets {} to {} in {} are damaged: {reason}", offsets.start, offsets.end - 1, file.display())]
pub struct Damage {
    pub offsets: Range<i64>,
    pub file: PathBuf,
    pub reason: String,
    /// Whether the batches will be [believed](crate::Log::believe_batches) if no replica has others.
    pub may_be_sound: bool,
    /// Tells it from all other damage that this open log has listed, also from earlier damage at the same offsets.
    pub serial: u64,
}

impl Damage {
    /// It gets its serial when it is listed.
    pub(in crate::log) fn of(file: PathBuf, damaged: &DamagedBytes) -> Self {
        Self {
            offsets: damaged.offsets.clone(),
            file,
            reason: damaged.reason.clone(),
            may_be_sound: damaged.shape == Shape::OtherEpochs,
            serial: 0,
        }
    }
}

impl From<Damage> for ReadError {
    fn from(damage: Damage) -> Self {
        Self::CorruptMessage(damage.to_string())
    }
}

/// While it is empty, its readers take no lock.
#[derive(Debug, Default)]
pub(in crate::log) struct DamageList {
    entries: Mutex<Entries>,
    is_any: AtomicBool,
    on_found: Callback,
    on_gone: Callback,
}

#[derive(Debug, Default)]
struct Entries {
    by_first_offset: BTreeMap<i64, Damage>,
    last_serial: u64,
}

impl DamageList {
    #[inline]
    pub(in crate::log) fn is_any(&self) -> bool {
        self.is_any.load(Ordering::Acquire)
    }

    pub(in crate::log) fn all(&self) -> Vec<Damage> {
        if !self.is_any() {
            return Vec::new();
        }
        let entries = self.entries.lock();
        entries.by_first_offset.values().cloned().collect()
    }

    pub(in crate::log) fn beginning_at(&self, offset: i64) -> Option<Damage> {
        self.entries.lock().by_first_offset.get(&offset).cloned()
    }

    /// Lists `damage`. If other damage begins at its offset, it takes that one's place and serial. Otherwise it is
    /// handed to `on_new`.
    pub(in crate::log) fn insert(&self, mut damage: Damage, on_new: impl FnOnce(&Damage)) {
        let mut entries = self.entries.lock();
        let known = entries.by_first_offset.get(&damage.offsets.start);
        let serial = known.map(|known| known.serial);
        entries.last_serial += u64::from(serial.is_none());
        damage.serial = serial.unwrap_or(entries.last_serial);
        (entries.by_first_offset).insert(damage.offsets.start, damage.clone());
        self.is_any.store(true, Ordering::Release);
        drop(entries);
        if serial.is_none() {
            on_new(&damage);
            self.on_found.call();
        }
    }

    /// Forgets the damage that begins where one of the `mended` ranges does.
    pub(in crate::log) fn forget(&self, mended: &[Range<i64>]) {
        let mut entries = self.entries.lock();
        let all = &mut entries.by_first_offset;
        let gone = mended.iter().filter_map(|it| all.remove(&it.start)).count();
        self.is_any.store(!all.is_empty(), Ordering::Release);
        drop(entries);
        if gone > 0 {
            self.on_gone.call();
        }
    }

    /// Calls `callback` whenever new damage is listed, and at once if there is some.
    pub(in crate::log) fn on_found(&self, callback: impl Fn() + Send + 'static) {
        self.on_found.set(callback);
        if self.is_any() {
            self.on_found.call();
        }
    }

    pub(in crate::log) fn on_gone(&self, callback: impl Fn() + Send + 'static) {
        self.on_gone.set(callback);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn damage_is_new_once_and_again_after_it_was_mended() {
        let (list, (found, events)) = (DamageList::default(), mpsc::channel());
        let gone = found.clone();
        let serials_with = |offsets| {
            let damage = Damage {
                offsets,
                ..Damage::default()
            };
            list.insert(damage, |_| ());
            Vec::from_iter(list.all().iter().map(|it| it.serial))
        };
        assert_eq!(serials_with(5..9), [1]);
        list.on_found(move || found.send("found").unwrap());
        list.on_gone(move || gone.send("gone").unwrap());
        assert_eq!(serials_with(5..7), [1]);
        assert_eq!(serials_with(0..2), [2, 1]);
        list.forget(&[0..2, 5..7]);
        assert!(!list.is_any());
        assert_eq!(serials_with(5..7), [3]);
        assert_eq!(
            Vec::from_iter(events.try_iter()),
            ["found", "found", "gone", "found"]
        );
    }
}
