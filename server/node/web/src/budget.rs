//! `http.max.response.bytes`: the memory of the responses that are being sent.

use std::sync::Arc;

use bytes::Bytes;
use highwater_host::guarded::Guarded;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The budget counts in these. A smaller response does not count, and so waits for none.
const UNIT_BYTES: usize = 64 * 1024;

/// The budget of one HTTP port. Clones share it.
#[derive(Debug, Clone)]
pub struct ResponseBudget {
    units: Arc<Semaphore>,
    limit: usize,
}

/// Room for one response.
pub struct Reserved(Option<OwnedSemaphorePermit>);

impl ResponseBudget {
    pub fn new(limit: usize) -> Self {
        let units = Arc::new(Semaphore::new(units(limit) as usize));
        ResponseBudget { units, limit }
    }

    /// The size of the budget in bytes.
    pub fn limit(&self) -> usize {
        self.limit
    }

    /// The bytes that responses hold now.
    pub fn used(&self) -> usize {
        (units(self.limit) as usize - self.units.available_permits()) * UNIT_BYTES
    }

    /// Waits until earlier responses have left room for so many bytes. One that is larger than the budget takes all of it.
    pub async fn reserve(&self, bytes: usize) -> Reserved {
        let room = Arc::clone(&self.units).acquire_many_owned(units(bytes.min(self.limit)));
        // The semaphore is never closed.
        Reserved(room.await.ok())
    }

    /// Waits for room for `body`, which keeps it until it has been sent.
    pub async fn hold(&self, body: impl Into<Vec<u8>>) -> Bytes {
        let body: Vec<u8> = body.into();
        self.reserve(body.capacity()).await.hold(body.into())
    }
}

impl Reserved {
    /// Keeps the room until `body` has been sent.
    pub fn hold(self, body: Bytes) -> Bytes {
        Bytes::from_owner(Guarded(body, self.0))
    }
}

fn units(bytes: usize) -> u32 {
    u32::try_from(bytes / UNIT_BYTES).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_large_response_waits_until_an_earlier_one_is_sent_and_a_small_one_does_not() {
        let budget = ResponseBudget::new(1 << 20);
        let hold = |bytes| budget.hold("x".repeat(bytes)).now_or_never();
        let huge = hold(3 << 20).unwrap();
        assert!(hold(UNIT_BYTES).is_none() && hold(1000).is_some());
        drop(huge);
        assert!(hold(1 << 20).is_some());
    }
}
