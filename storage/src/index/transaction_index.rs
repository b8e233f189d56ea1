//! Aborted transactions (`.txnindex`), in order of their markers. The file is only there when there are any.
//!
//! Only the first and the last entry stay in memory, so that a broker's memory does not grow with the aborts in its
//! logs. The others are [searched in the file](entries). A start reads the whole file once, to check it, since nothing may
//! be missing from this index. Its checksum stays in memory, and a search compares the file with it now and then.

mod entries;

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::Relaxed};

use highwater_host::{fs, salvage};
use parking_lot::Mutex;

pub(crate) use self::entries::Entries;
use crate::errors::if_found;
use crate::mapped_file::{MappedFile, SyncError, unless_absent};

const VERSION: i16 = 0;
const ENTRY_BYTES: usize = 34;
/// So many entries are read from the disk, or written in bulk, at a time.
const BLOCK_ENTRIES: usize = 1024;

/// A transaction that was aborted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AbortedTxn {
    pub producer_id: i64,
    /// Offset of its first record.
    pub first_offset: i64,
    /// Offset of its marker.
    pub last_offset: i64,
    /// The last stable offset once the marker was there: no transaction with a later marker begins before it.
    pub last_stable_offset: i64,
}

impl AbortedTxn {
    /// Appends the entry's 34 bytes to `out`.
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&VERSION.to_be_bytes());
        for field in [
            self.producer_id,
            self.first_offset,
            self.last_offset,
            self.last_stable_offset,
        ] {
            out.extend_from_slice(&field.to_be_bytes());
        }
    }

    /// Parses one entry of a transaction index. Fails if its version is unknown, or it ends before it begins.
    fn decode(bytes: &[u8; ENTRY_BYTES]) -> io::Result<Self> {
        let field = |number: usize| {
            let mut field = [0; 8];
            field.copy_from_slice(&bytes[2 + 8 * number..10 + 8 * number]);
            i64::from_be_bytes(field)
        };
        let version = i16::from_be_bytes([bytes[0], bytes[1]]);
        if version != VERSION {
            return Err(invalid(format!("unsupported version {version}")));
        }
        let entry = Self {
            producer_id: field(0),
            first_offset: field(1),
            last_offset: field(2),
            last_stable_offset: field(3),
        };
        if entry.first_offset > entry.last_offset {
            return Err(invalid(format!("{entry:?} ends before it begins")));
        }
        Ok(entry)
    }
}

/// The entries in the bytes of a transaction index (`.txnindex`), in whatever order they are.
///
/// # Errors
/// When the bytes are no whole number of entries, or one of them makes no sense.
pub fn read_transaction_index(bytes: &[u8]) -> io::Result<Vec<AbortedTxn>> {
    let (chunks, rest) = bytes.as_chunks::<ENTRY_BYTES>();
    if !rest.is_empty() {
        return Err(invalid(format!(
            "{} bytes are left over after the last complete entry",
            rest.len()
        )));
    }
    chunks.iter().map(AbortedTxn::decode).collect()
}

fn invalid(reason: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

fn out_of_order() -> io::Error {
    invalid("the offsets of the transaction markers are not in ascending order".to_owned())
}

#[derive(Debug)]
pub(crate) struct TransactionIndex {
    file: MappedFile,
    base_offset: i64,
    /// `None` until the file has been checked.
    state: Mutex<Option<State>>,
    /// When a search last found that the file has its checksum.
    checked_ms: AtomicI64,
    /// Whether a search has found that it has not.
    is_damaged: AtomicBool,
}

#[derive(Debug, Default, Clone)]
struct State {
    /// The number of entries in the file.
    written: usize,
    /// Their CRC-32C.
    crc: u32,
    /// The first and the last of those, which answer most look-ups.
    ends: Option<Arc<[AbortedTxn; 2]>>,
    /// The later entries, for which there was no space yet. They are never forgotten.
    unwritten: Vec<AbortedTxn>,
}

impl State {
    /// Records that the file continues with `entries`, which are these `bytes`.
    fn on_written(&mut self, entries: &[AbortedTxn], bytes: &[u8]) {
        self.crc = crc32c::crc32c_append(self.crc, bytes);
        if let Some((first, last)) = entries.first().zip(entries.last()) {
            let ends = self.ends.get_or_insert_with(|| Arc::new([*first; 2]));
            Arc::make_mut(ends)[1] = *last;
            self.written += entries.len();
        }
    }
}

impl TransactionIndex {
    /// The index of aborted transactions in the file `name` of `dir`, for the segment at `base_offset`. Touches no
    /// file.
    pub(crate) fn new(dir: Arc<Path>, name: String, base_offset: i64) -> Self {
        Self::in_file(MappedFile::new(dir, name), base_offset)
    }

    fn in_file(file: MappedFile, base_offset: i64) -> Self {
        Self {
            file,
            base_offset,
            state: Mutex::default(),
            checked_ms: AtomicI64::new(0),
            is_damaged: AtomicBool::new(false),
        }
    }

    pub(crate) fn file(&self) -> &MappedFile {
        &self.file
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.file.path()
    }

    /// Records that the index has no file, which saves looking for it.
    pub(crate) fn assume_empty(&self) {
        *self.state.lock() = Some(State::default());
    }

    /// Records that the file is that of `other`, or a copy of it, which saves checking it again.
    pub(crate) fn assume_same_as(&self, other: &Self) {
        let state = other.state.lock().clone();
        *self.state.lock() = state;
    }

    /// Empties the index by removing its file, if there is one. The first entry creates the file.
    pub(crate) fn create(&self) -> io::Result<()> {
        self.file.close();
        if_found(fs::remove_file(self.path()))?;
        self.file.forget_writes();
        self.assume_empty();
        self.is_damaged.store(false, Relaxed);
        Ok(())
    }

    /// The entries that the index has now, in order of their markers.
    pub(crate) fn entries(&self) -> io::Result<Entries<'_>> {
        let state = self.load(&mut self.state.lock())?.clone();
        Ok(Entries::new(self, state))
    }

    /// What `state` holds, after a check of the file if it holds nothing yet.
    fn load<'a>(&self, state: &'a mut Option<State>) -> io::Result<&'a mut State> {
        match state {
            Some(state) => Ok(state),
            None => Ok(state.insert(self.check_file()?)),
        }
    }

    /// Reads and checks the file. An absent file has no entries.
    fn check_file(&self) -> io::Result<State> {
        let mut state = State::default();
        let Some(file) = if_found(self.file.file())? else {
            return Ok(state);
        };
        self.file.close();
        let len = file.metadata()?.len() as usize;
        let mut buffer = vec![0; len.min(BLOCK_ENTRIES * ENTRY_BYTES)];
        let mut previous_offset = self.base_offset - 1;
        for position in (0..len).step_by(BLOCK_ENTRIES * ENTRY_BYTES) {
            buffer.truncate(len - position);
            salvage::read_exact_at(&file, &mut buffer, position as u64)?;
            let entries = read_transaction_index(&buffer)?;
            for entry in &entries {
                if entry.last_offset <= previous_offset {
                    return Err(out_of_order());
                }
                previous_offset = entry.last_offset;
            }
            state.on_written(&entries, &buffer);
        }
        Ok(state)
    }

    /// Whether the file may have been created at or after `offset`: its first marker lies there, or it cannot be read.
    pub(crate) fn may_begin_from(&self, offset: i64) -> bool {
        match self.entries().and_then(|mut entries| entries.get(0)) {
            Ok(first) => first.is_some_and(|first| first.last_offset >= offset),
            Err(_) => true,
        }
    }

    /// Whether the transaction index file is absent, or can be read and has valid entries.
    pub(crate) fn is_sane(&self) -> bool {
        self.entries().is_ok()
    }

    /// Adds a transaction whose marker was appended. It is written at once; where that fails it stays in memory
    /// and is tried again by [`Self::write_pending`].
    pub(crate) fn append(&self, entry: AbortedTxn) -> io::Result<()> {
        let mut state = self.state.lock();
        let state = self.load(&mut state)?;
        state.unwritten.push(entry);
        if let Err(error) = self.write(state) {
            tracing::warn!(
                index = %self.path().display(), %error,
                "cannot write an aborted transaction to the transaction index, trying again later"
            );
        }
        Ok(())
    }

    /// Adds an entry to an index that is being built. The last ones are left for [`Self::write_pending`].
    pub(crate) fn append_buffered(&self, entry: AbortedTxn) -> io::Result<()> {
        let mut state = self.state.lock();
        let state = self.load(&mut state)?;
        state.unwritten.push(entry);
        if state.unwritten.len() >= BLOCK_ENTRIES {
            self.write(state)?;
        }
        Ok(())
    }

    /// Writes the entries that are not in the file yet, and creates it if need be.
    fn write(&self, state: &mut State) -> io::Result<()> {
        if state.unwritten.is_empty() || self.file.is_retired() {
            return Ok(());
        }
        let mut bytes = Vec::with_capacity(state.unwritten.len() * ENTRY_BYTES);
        for entry in &state.unwritten {
            entry.encode(&mut bytes);
        }
        self.file.open_or_create()?;
        let position = (state.written * ENTRY_BYTES) as u64;
        self.file.write_at(position, &mut [IoSlice::new(&bytes)])?;
        let written = std::mem::take(&mut state.unwritten);
        state.on_written(&written, &bytes);
        Ok(())
    }

    /// Writes what could not be written before.
    pub(crate) fn write_pending(&self) -> io::Result<()> {
        let mut state = self.state.lock();
        state.as_mut().map_or(Ok(()), |state| self.write(state))
    }

    /// Takes the file over from `old`, without the entries of markers from `end_offset` on. Readers of `old` that need
    /// the file are sent back to the log's list of segments.
    pub(crate) fn take_over_below(&self, old: &Self, end_offset: i64) -> io::Result<()> {
        let kept = old.entries()?.state_below(end_offset)?;
        old.file.retire_unmapped();
        match kept.written {
            0 => self.create()?,
            count => self.file.shorten((count * ENTRY_BYTES) as u64)?,
        }
        *self.state.lock() = Some(kept);
        Ok(())
    }

    /// An empty index in a temporary file beside this one, which can [replace it](Self::replace_by).
    pub(crate) fn draft(&self) -> io::Result<Self> {
        let draft = Self::in_file(self.file.with_suffix(".tmp"), self.base_offset);
        draft.create().map(|()| draft)
    }

    /// Replaces all entries in one step. Only for an index without readers.
    pub(crate) fn replace_by(&self, draft: &Self) -> io::Result<()> {
        if draft.entries()?.is_empty() {
            return self.create();
        }
        draft.sync().map_err(SyncError::into_source)?;
        fs::rename(draft.path(), self.path())?;
        self.file.close();
        self.file.forget_writes();
        self.assume_same_as(draft);
        self.is_damaged.store(false, Relaxed);
        Ok(())
    }

    /// Has the next sweep rebuild the index.
    pub(crate) fn note_damage(&self) {
        self.is_damaged.store(true, Relaxed);
    }

    /// Whether a search has found the file changed, so that it has to be rebuilt.
    pub(crate) fn is_damaged(&self) -> bool {
        self.is_damaged.load(Relaxed)
    }

    /// The number of entries in the file and their CRC-32C, if the file has been checked.
    pub(crate) fn checksum(&self) -> Option<(usize, u32)> {
        self.state.lock().as_ref().map(|it| (it.written, it.crc))
    }

    /// The CRC-32C of the first `count` entries in the file. Fails if there are fewer.
    pub(crate) fn checksum_of_first(&self, count: usize) -> io::Result<u32> {
        let crc = self.entries()?.checksum_of_first(count);
        self.file.close();
        crc
    }

    /// The number of entries in the file, if that has been checked.
    fn written(&self) -> Option<usize> {
        self.state.lock().as_ref().map(|state| state.written)
    }

    /// Forces the file to disk, if there is one.
    pub(crate) fn sync(&self) -> Result<(), SyncError> {
        self.write_pending()?;
        if self.written() == Some(0) {
            return Ok(());
        }
        unless_absent(self.file.sync())
    }

    /// Stops the index from opening its path again, before its file is deleted or replaced; see [`MappedFile::retire`].
    pub(crate) fn retire(&self) {
        match self.written() {
            None | Some(0) => self.file.retire_unmapped(),
            Some(count) => self.file.retire(|| Ok((count * ENTRY_BYTES) as u64)),
        }
    }

    /// Writes pending entries and closes the file. If the write fails, it only logs that, and keeps everything.
    pub(crate) fn close(&self) {
        if let Err(error) = self.write_pending() {
            tracing::warn!(
                index = %self.path().display(), %error,
                "cannot write aborted transactions to the transaction index"
            );
            return;
        }
        self.file.close();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn txn(first_offset: i64, last_offset: i64) -> AbortedTxn {
        AbortedTxn {
            producer_id: 7,
            first_offset,
            last_offset,
            last_stable_offset: first_offset + 1,
        }
    }

    fn all(index: &TransactionIndex) -> Vec<AbortedTxn> {
        let entries = index.entries().expect("checked").starting_at(0);
        entries.collect::<io::Result<_>>().expect("read")
    }

    #[test]
    fn a_search_fails_where_the_file_was_damaged_after_its_check() {
        let dir = tempfile::tempdir().expect("a directory");
        let index = TransactionIndex::new(dir.path().into(), "x.txnindex".into(), 0);
        for offset in 1..100 {
            index.append(txn(offset, offset)).expect("appended");
        }
        let search = || index.entries().expect("checked").count_below(50);
        assert_eq!(search().expect("read"), 49);
        std::fs::write(index.path(), [0; 99 * ENTRY_BYTES]).expect("written");
        assert!(search().is_err());
    }

    #[test]
    fn entries_survive_a_close_and_no_file_is_made_for_none() {
        let dir = tempfile::tempdir().expect("a directory");
        let index = TransactionIndex::new(dir.path().into(), "x.txnindex".into(), 0);
        index.create().expect("created");
        assert!(!index.path().exists());
        index.append(txn(1, 5)).expect("appended");
        index.append(txn(0, 6)).expect("appended");
        index.close();
        assert_eq!(all(&index), vec![txn(1, 5), txn(0, 6)]);
        assert_eq!(std::fs::metadata(index.path()).expect("there").len(), 68);
        let draft = index.draft().expect("created");
        draft.append_buffered(txn(1, 5)).expect("appended");
        index.replace_by(&draft).expect("replaced");
        index.append(txn(2, 9)).expect("appended");
        index.close();
        assert_eq!(all(&index), vec![txn(1, 5), txn(2, 9)]);
        index
            .replace_by(&index.draft().expect("created"))
            .expect("replaced");
        assert!(!index.path().exists());
    }

    #[test]
    fn damaged_files_are_noticed() {
        let dir = tempfile::tempdir().expect("a directory");
        let index = |bytes: &[u8]| {
            std::fs::write(dir.path().join("x.txnindex"), bytes).expect("written");
            TransactionIndex::new(dir.path().into(), "x.txnindex".into(), 0).is_sane()
        };
        let mut bytes = Vec::new();
        txn(1, 5).encode(&mut bytes);
        txn(0, 6).encode(&mut bytes);
        assert!(index(&bytes));
        assert!(!index(&bytes[..67]));
        let mut version = bytes.clone();
        version[35] = 1;
        assert!(!index(&version));
        let mut order = bytes[34..].to_vec();
        order.extend_from_slice(&bytes[..34]);
        assert!(!index(&order));
    }
}
