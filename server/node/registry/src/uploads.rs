//! Reads the bodies of requests within a budget of memory.
//!
//! A body is charged as it arrives, so a stalled upload holds only what it has sent. If half-read bodies fill the budget,
//! none of them could finish, so one at a time may exceed it.

use std::sync::Arc;
use std::time::Duration;

use highwater_subjects::Code;
use highwater_web::{Reserved, ResponseBudget};
use http_body_util::BodyExt as _;
use hyper::body::{Body as _, Incoming};
use tokio::sync::{Mutex, OwnedMutexGuard};

use crate::failure::ApiError;

/// Several times the default `max.message.bytes`, because a schema is stored without its indentation and comments.
const MAX_BODY_BYTES: usize = 8 << 20;
/// A body is charged in whole steps, so an ordinary request never waits for the budget.
const STEP_BYTES: usize = 64 << 10;
/// Time for the next piece of a body, and for all of it.
const PIECE_TIMEOUT: Duration = Duration::from_secs(20);
const BODY_TIMEOUT: Duration = Duration::from_secs(300);

pub(crate) struct Uploads {
    budget: ResponseBudget,
    overdraft: Arc<Mutex<()>>,
}

/// One request's share of the budget.
#[derive(Default)]
pub(crate) struct Charge {
    steps: Vec<Reserved>,
    overdraft: Option<OwnedMutexGuard<()>>,
}

impl Uploads {
    pub(crate) fn new(limit: usize) -> Self {
        Self {
            budget: ResponseBudget::new(limit),
            overdraft: Arc::default(),
        }
    }

    pub(crate) async fn read(&self, body: Incoming) -> Result<(Vec<u8>, Charge), ApiError> {
        if body.is_end_stream() {
            return Ok(Default::default());
        }
        within(BODY_TIMEOUT, self.read_pieces(body)).await?
    }

    /// A body that is too large is still read to its end, because most clients see no response before that.
    async fn read_pieces(&self, mut body: Incoming) -> Result<(Vec<u8>, Charge), ApiError> {
        let fits = body.size_hint().lower() <= MAX_BODY_BYTES as u64;
        let mut kept = fits.then(<(Vec<u8>, Charge)>::default);
        while let Some(frame) = within(PIECE_TIMEOUT, body.frame()).await? {
            let frame = frame.map_err(|error| {
                ApiError::new(
                    Code::BadRequest,
                    format!("The body cannot be read: {error}"),
                )
            })?;
            let piece = frame.into_data().unwrap_or_default();
            kept.take_if(|(bytes, _)| bytes.len() + piece.len() > MAX_BODY_BYTES);
            if let Some((bytes, charge)) = &mut kept {
                self.charge(charge, bytes.len() + piece.len()).await;
                bytes.extend_from_slice(&piece);
            }
        }
        let message = || format!("The request is larger than {MAX_BODY_BYTES} bytes");
        kept.ok_or_else(|| ApiError::new(Code::TooLarge, message()))
    }

    async fn charge(&self, charge: &mut Charge, length: usize) {
        while charge.overdraft.is_none() && charge.steps.len() < length / STEP_BYTES {
            tokio::select! {
                biased;
                step = self.budget.reserve(STEP_BYTES) => charge.steps.push(step),
                guard = Arc::clone(&self.overdraft).lock_owned() => charge.overdraft = Some(guard),
            }
        }
    }
}

async fn within<T>(limit: Duration, read: impl Future<Output = T>) -> Result<T, ApiError> {
    let outcome = tokio::time::timeout(limit, read).await;
    outcome.map_err(|_| {
        ApiError::new(
            Code::RequestTimeout,
            "The request's body did not arrive in time",
        )
    })
}
