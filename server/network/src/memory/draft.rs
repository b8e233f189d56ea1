//! The memory of responses that describe state, while they are being made.
//!
//! The weight of a request does not bound them: a name takes a few bytes, and its description any number. So a handler
//! counts each part as it adds it, and answers an entry that does not fit with an error. Clients ask again for such
//! entries only, so a large answer comes in several responses.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use highwater_config::Budget;
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::Encodable;

use crate::{RequestContext, audit};

/// A draft takes memory in steps of this size. The first is free, so an ordinary response is never refused.
const STEP_BYTES: usize = 256 * 1024;
/// The bytes of a part are in its struct and in up to two buffers of the encoder.
const COPIES: usize = 3;

/// What the drafts of one node hold.
#[derive(Debug, Default)]
pub(crate) struct Drafts {
    /// Zero for none.
    pub(crate) limit: AtomicUsize,
    used: AtomicUsize,
}

/// One response's part of that. Drop it once the response is encoded.
#[derive(Debug)]
pub struct Draft {
    all: Arc<Drafts>,
    api: (i16, i16),
    bytes: Cell<usize>,
    /// The most of those that count.
    max_counted: usize,
    has_warned: Cell<bool>,
}

impl Draft {
    /// For the response to the request of `ctx`.
    pub fn new(ctx: &RequestContext) -> Self {
        Draft {
            all: Arc::clone(&ctx.metrics.drafts),
            api: (ctx.api_key, ctx.api_version),
            bytes: Cell::new(0),
            max_counted: usize::MAX,
            has_warned: Cell::new(false),
        }
    }

    /// For a list of all names, which cannot come in parts. The budget of that state has room for one such list, so it always
    /// fits while no other large response is being made.
    pub fn of_list(ctx: &RequestContext) -> Self {
        let mut draft = Self::new(ctx);
        draft.max_counted = draft.all.limit.load(Relaxed);
        draft
    }

    /// Counts a part that has so many bytes when it is encoded.
    ///
    /// # Errors
    /// COORDINATOR_NOT_AVAILABLE, which clients retry, if there is no room for it.
    pub fn add(&self, encoded_bytes: usize) -> Result<(), ResponseError> {
        let fits = self.resize(self.bytes.get() + COPIES * encoded_bytes);
        fits.then_some(()).ok_or_else(|| self.refuse())
    }

    /// Counts and collects parts: all, or none.
    ///
    /// # Errors
    /// Those of [`add`](Self::add).
    pub fn collect<T: Encodable>(
        &self,
        parts: impl Iterator<Item = T>,
    ) -> Result<Vec<T>, ResponseError> {
        self.collect_by(parts, |part| self.encoded_bytes(part))
    }

    /// The same for parts whose encoded size the caller tells.
    ///
    /// # Errors
    /// Those of [`add`](Self::add).
    pub fn collect_by<T>(
        &self,
        parts: impl Iterator<Item = T>,
        encoded_bytes: impl Fn(&T) -> usize,
    ) -> Result<Vec<T>, ResponseError> {
        let before = self.bytes.get();
        let counted = parts.map(|part| {
            let added = self.add(size_of::<T>() / COPIES + encoded_bytes(&part));
            // At once, or another draft would fail for memory that is just being freed.
            added
                .map(|()| part)
                .inspect_err(|_| _ = self.resize(before))
        });
        counted.collect()
    }

    /// Makes one entry from several collections. If that fails, their memory is free for the next entry.
    ///
    /// # Errors
    /// Those of `make`.
    pub fn attempt<T, E>(&self, make: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        let before = self.bytes.get();
        make().inspect_err(|_| _ = self.resize(before))
    }

    /// The size of a part in this response. One that cannot be encoded has none, and fails with the whole response.
    pub fn encoded_bytes(&self, part: &impl Encodable) -> usize {
        part.compute_size(self.api.1).unwrap_or(0)
    }

    /// False if there is no room for so many bytes.
    fn resize(&self, bytes: usize) -> bool {
        let [old, new] = [self.bytes.get(), bytes]
            .map(|bytes| bytes.min(self.max_counted) / STEP_BYTES * STEP_BYTES);
        let Drafts { limit, used } = &*self.all;
        let change = |used: usize| {
            let (used, limit) = (used - old + new, limit.load(Relaxed));
            (new < old || limit == 0 || used <= limit).then_some(used)
        };
        let fits = new == old || used.fetch_update(Relaxed, Relaxed, change).is_ok();
        if fits {
            self.bytes.set(bytes);
        }
        fits
    }

    fn refuse(&self) -> ResponseError {
        if !self.has_warned.replace(true) {
            tracing::warn!(
                api = audit::api_name(self.api.0),
                limit = self.all.limit.load(Relaxed),
                "no memory for a part of a response, which the client has to ask for again; {} raises the limit",
                Budget::REQUESTS.key
            );
        }
        ResponseError::CoordinatorNotAvailable
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        self.resize(0);
    }
}
