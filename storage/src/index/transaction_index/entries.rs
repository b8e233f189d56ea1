//! Reads a transaction index through a map of its file.

use std::cmp::Ordering;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use highwater_host::{aside, clock, read_errors};

use super::{
    AbortedTxn, BLOCK_ENTRIES, ENTRY_BYTES, State, TransactionIndex, invalid, out_of_order,
};
use crate::log::FRESH_MS;
use crate::mapped_file::{FileMap, is_resident, prefault};

/// The entries that an index had at one moment, numbered from 0. A network thread may read them: it steps
/// [aside] to open the file, and for those that are not in the page cache.
pub(crate) struct Entries<'a> {
    index: &'a TransactionIndex,
    state: State,
    map: Option<Arc<FileMap>>,
    /// The block of entries that was last found in the page cache.
    resident_block: Option<usize>,
}

impl<'a> Entries<'a> {
    pub(super) fn new(index: &'a TransactionIndex, state: State) -> Self {
        Self {
            index,
            state,
            map: None,
            resident_block: None,
        }
    }

    /// Maps the file now, so that the entries can still be read when it has been removed.
    pub(crate) fn mapped(mut self) -> io::Result<Self> {
        if self.state.written > 0 {
            self.read(0)?;
        }
        Ok(self)
    }

    pub(crate) fn len(&self) -> usize {
        self.state.written + self.state.unwritten.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn last(&self) -> Option<AbortedTxn> {
        let last_written = self.state.ends.as_ref().map(|ends| ends[1]);
        self.state.unwritten.last().copied().or(last_written)
    }

    pub(crate) fn get(&mut self, number: usize) -> io::Result<Option<AbortedTxn>> {
        let written = self.state.written;
        let Some(&[first, last]) = self.state.ends.as_deref().filter(|_| number < written) else {
            return Ok(self.state.unwritten.get(number - written).copied());
        };
        if number == 0 {
            return Ok(Some(first));
        }
        if number == written - 1 {
            return Ok(Some(last));
        }
        let entry = self.read(number)?;
        if entry.last_offset <= first.last_offset || entry.last_offset >= last.last_offset {
            return Err(out_of_order());
        }
        Ok(Some(entry))
    }

    /// The map of the file. It is compared with the checksum first, unless that was done recently.
    fn map(&mut self) -> io::Result<Arc<FileMap>> {
        if let Some(map) = &self.map {
            return Ok(Arc::clone(map));
        }
        let (file, len) = (&self.index.file, self.state.written * ENTRY_BYTES);
        let map = || file.map(len as u64, 2 * len as u64);
        let map = if file.is_open() {
            map()
        } else {
            aside::run(map)
        }?;
        let checked_ms = self.index.checked_ms.load(Relaxed);
        if !(0..FRESH_MS).contains(&(clock::now_ms() - checked_ms)) {
            self.check(&map)?;
        }
        Ok(Arc::clone(self.map.insert(map)))
    }

    /// Brings the file into memory, and fails if it does not have its checksum.
    fn check(&self, map: &FileMap) -> io::Result<()> {
        let bytes = map.get(0..self.state.written * ENTRY_BYTES);
        let crc = aside::run(|| prefault(bytes).map(|()| crc32c::crc32c(bytes)))?;
        let is_sound = crc == self.state.crc;
        let checked_ms = if is_sound { clock::now_ms() } else { 0 };
        self.index.checked_ms.store(checked_ms, Relaxed);
        if !is_sound {
            self.index.is_damaged.store(true, Relaxed);
            return Err(invalid(
                "the file has changed since it was checked".to_owned(),
            ));
        }
        Ok(())
    }

    /// The CRC-32C of the first `count` entries in the file. Fails if there are fewer.
    pub(super) fn checksum_of_first(&mut self, count: usize) -> io::Result<u32> {
        match count.cmp(&self.state.written) {
            Ordering::Less => Ok(crc32c::crc32c(self.map()?.get(0..count * ENTRY_BYTES))),
            Ordering::Equal => Ok(self.state.crc),
            Ordering::Greater => Err(invalid("entries are missing".to_owned())),
        }
    }

    fn read(&mut self, number: usize) -> io::Result<AbortedTxn> {
        const BLOCK_BYTES: usize = BLOCK_ENTRIES * ENTRY_BYTES;
        let (len, map) = (self.state.written * ENTRY_BYTES, self.map()?);
        let block = number / BLOCK_ENTRIES;
        let bytes = map.get(block * BLOCK_BYTES..len.min((block + 1) * BLOCK_BYTES));
        if self.resident_block.replace(block) != Some(block) && !is_resident(bytes) {
            self.check(&map)?;
        }
        let entry = AbortedTxn::decode(&bytes.as_chunks().0[number % BLOCK_ENTRIES]);
        if self.index.file.is_unreadable() {
            return Err(read_errors::unreadable());
        }
        if read_errors::check_intact(bytes).is_err() {
            self.check(&map)?;
        }
        entry
    }

    /// The number of entries whose marker lies below `offset`.
    pub(crate) fn count_below(&mut self, offset: i64) -> io::Result<usize> {
        let (mut low, mut high) = (0, self.len());
        // The ends first, since they are in memory, and then the last block, where most consumers are.
        let mut likely = [high.saturating_sub(1), 0, high - high % BLOCK_ENTRIES].into_iter();
        while low < high {
            let guess = likely.find(|number| (low..high).contains(number));
            let middle = guess.unwrap_or(low.midpoint(high));
            if self
                .get(middle)?
                .is_some_and(|txn| txn.last_offset < offset)
            {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        Ok(low)
    }

    /// The entries from the one with this `number` on.
    pub(crate) fn starting_at(
        mut self,
        number: usize,
    ) -> impl Iterator<Item = io::Result<AbortedTxn>> {
        (number..self.len()).filter_map(move |number| self.get(number).transpose())
    }

    /// The state of the index without the markers from `end_offset` on.
    pub(super) fn state_below(mut self, end_offset: i64) -> io::Result<State> {
        let count = self.count_below(end_offset)?;
        let written = count.min(self.state.written);
        let ends = match written {
            0 => None,
            _ => self.get(0)?.zip(self.get(written - 1)?),
        };
        Ok(State {
            written,
            crc: self.checksum_of_first(written)?,
            ends: ends.map(|ends| Arc::new(ends.into())),
            unwritten: self.state.unwritten[..count - written].to_vec(),
        })
    }
}
