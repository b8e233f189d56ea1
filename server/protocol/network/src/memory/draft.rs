//! The memory of responses that describe state, while they are being made.
//!
//! The weight of a request does not bound them: a name takes a few bytes, and its description any number. So a handler
//! counts each part as it adds it, and answers an entry that does not fit with an error. Clients ask again for such
//! entries only, so a large answer comes in several responses. What cannot be divided may exceed the account, one
//! response at a time.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use highwater_config::Budget;
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::Encodable;

use super::Memory;
use crate::{RequestContext, audit};

/// A draft takes memory in steps of this size. The first is free, so an ordinary response is never refused.
const STEP_BYTES: usize = 256 * 1024;
/// The bytes of a part are in its struct and in up to two buffers of the encoder.
const COPIES: usize = 3;

/// The memory of one such response. Drop it once the response is encoded.
pub struct Draft {
    /// `None` for a request that has not come through a socket server.
    memory: Option<Arc<Memory>>,
    api: (i16, i16),
    /// Whether the client needs the whole response. Otherwise it asks again for the entries that were refused.
    is_whole: bool,
    bytes: Cell<usize>,
    /// The bytes that were counted when the present entry began.
    before_entry: Cell<usize>,
    /// Its own limit, if it is the one draft that may exceed the account ([`Memory::has_large_draft`]). It then holds
    /// nothing of the account.
    large_limit: Cell<Option<usize>>,
    has_warned: Cell<bool>,
}

impl Draft {
    /// For a response whose entries clients ask for again if they are refused.
    pub fn new(ctx: &RequestContext) -> Self {
        Self::of(false, ctx)
    }

    fn of(is_whole: bool, ctx: &RequestContext) -> Self {
        Draft {
            memory: ctx.metrics.memory.get().cloned(),
            api: (ctx.api_key, ctx.api_version),
            is_whole,
            bytes: Cell::new(0),
            before_entry: Cell::new(0),
            large_limit: Cell::new(None),
            has_warned: Cell::new(false),
        }
    }

    /// For a response that is of use only as a whole.
    pub fn whole(ctx: &RequestContext) -> Self {
        Self::of(true, ctx)
    }

    /// Counts a part that has so many bytes when it is encoded.
    ///
    /// # Errors
    /// COORDINATOR_LOAD_IN_PROGRESS, which clients retry at the same broker, if there is no room for it.
    pub fn add(&self, encoded_bytes: usize) -> Result<(), ResponseError> {
        let fits = self.resize(self.bytes.get() + COPIES * encoded_bytes);
        fits.then_some(()).ok_or_else(|| self.refuse())
    }

    /// Counts and collects parts.
    ///
    /// # Errors
    /// Those of [`add`](Self::add).
    pub fn collect<T: Encodable>(
        &self,
        parts: impl Iterator<Item = T>,
    ) -> Result<Vec<T>, ResponseError> {
        self.collect_by(parts, |part| self.encoded_bytes(part))
    }

    /// Counts and collects parts whose encoded size the caller tells.
    ///
    /// # Errors
    /// Those of [`add`](Self::add).
    pub fn collect_by<T>(
        &self,
        parts: impl Iterator<Item = T>,
        encoded_bytes: impl Fn(&T) -> usize,
    ) -> Result<Vec<T>, ResponseError> {
        let counted = |part: T| {
            self.add(size_of::<T>() / COPIES + encoded_bytes(&part))
                .map(|()| part)
        };
        parts.map(counted).collect()
    }

    /// Begins an entry. If one of its parts is refused, the memory of the others is free again.
    pub fn begin_entry(&self) -> &Self {
        self.before_entry.set(self.bytes.get());
        self
    }

    /// The size of a part in this response. One that cannot be encoded has none, and fails with the whole response.
    pub fn encoded_bytes(&self, part: &impl Encodable) -> usize {
        part.compute_size(self.api.1).unwrap_or(0)
    }

    /// False if there is no room for so many bytes.
    fn resize(&self, bytes: usize) -> bool {
        let [old, new] = [self.bytes.get(), bytes].map(|bytes| bytes / STEP_BYTES * STEP_BYTES);
        let fits = new == old || (self.memory.as_ref()).is_none_or(|it| self.take(it, old, new));
        if fits {
            self.bytes.set(bytes);
        }
        fits
    }

    /// Goes from `old` bytes of the memory to `new`.
    fn take(&self, memory: &Memory, old: usize, new: usize) -> bool {
        let (used, limit) = (&memory.drafts.used, memory.max_drafts());
        if self.large_limit.get().is_none() {
            let change = |used| Some(used - old + new).filter(|used| new < old || *used <= limit);
            if used.try_update(Relaxed, Relaxed, change).is_ok() {
                return true;
            }
            // Responses that wait to be read count too: one of them may be the previous large draft.
            if !self.is_undivided()
                || memory.responses.used.load(Relaxed) > memory.responses.size()
                || memory.has_large_draft.swap(true, Relaxed)
            {
                return false;
            }
            used.fetch_sub(old, Relaxed);
            self.large_limit.set(Some(memory.max_large_draft()));
        }
        new < old || self.is_undivided() && Some(new) <= self.large_limit.get()
    }

    fn is_undivided(&self) -> bool {
        self.is_whole || self.before_entry.get() < STEP_BYTES
    }

    fn refuse(&self) -> ResponseError {
        let bytes = self.bytes.get();
        self.resize(self.before_entry.get());
        if !self.has_warned.replace(true) {
            tracing::warn!(
                api = audit::api_name(self.api.0),
                bytes,
                "not enough memory to complete a response, so the client has to retry; increase {} to raise the limit",
                Budget::REQUESTS.key
            );
        }
        ResponseError::CoordinatorLoadInProgress
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        self.resize(0);
        if let Some(memory) = self
            .memory
            .as_ref()
            .filter(|_| self.large_limit.get().is_some())
        {
            memory.has_large_draft.store(false, Relaxed);
        }
    }
}
