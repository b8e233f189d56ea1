//! Why a request fails, and for how long it tries again.

use std::fmt::Display;
use std::time::Duration;

use highwater_host::clock;
use highwater_subjects::{Code, Error, TOPIC};
use highwater_wire::kafka_names::error_label;
use hyper::StatusCode;
use kafka_protocol::ResponseError;
use tokio::time::{Instant, timeout_at};

/// Longer than the election after a broker's session has expired, and shorter than the clients' timeouts.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// Long enough for a leader with a full or failed disk to hand over. If no replica can take over, waiting does not help.
const STORAGE_TIMEOUT: Duration = Duration::from_secs(5);
pub(crate) const RETRY_BACKOFF: Duration = Duration::from_millis(50);
/// A message is cut here, because it may quote a client's text.
const MAX_MESSAGE_CHARS: usize = 4000;

pub(crate) type Result<T, E = Failure> = std::result::Result<T, E>;

/// An error as the client gets it.
#[derive(Debug, Clone)]
pub(crate) struct ApiError {
    pub(crate) code: Code,
    pub(crate) message: String,
}

impl ApiError {
    pub(crate) fn new(code: Code, message: impl Display) -> Self {
        let message = message
            .to_string()
            .chars()
            .take(MAX_MESSAGE_CHARS)
            .collect();
        Self { code, message }
    }

    pub(crate) fn internal(cause: impl Display) -> Self {
        Self::new(Code::Internal, cause)
    }

    pub(crate) fn status(&self) -> StatusCode {
        StatusCode::from_u16(self.code.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }

    pub(crate) fn body(&self) -> String {
        serde_json::json!({"error_code": self.code as u16, "message": self.message}).to_string()
    }
}

impl From<Error> for ApiError {
    fn from(error: Error) -> Self {
        Self::new(error.code(), error)
    }
}

/// Why the topic could not be read or written.
#[derive(Debug, Clone)]
pub(crate) enum Failure {
    /// It may pass by itself. If an append has failed this way, its records may still be committed.
    Retriable(String),
    /// The leader cannot append, because a disk is full or has failed. It is retried only for a short time.
    Storage(String),
    Final(ApiError),
}

impl Failure {
    pub(crate) fn retriable(cause: impl Display) -> Self {
        Self::Retriable(cause.to_string())
    }

    pub(crate) fn unusable(cause: impl Display) -> Self {
        let message = format!("The topic {TOPIC} cannot be used: {cause}");
        Self::Final(ApiError::new(Code::StoreFailed, message))
    }

    /// Fails if the leader has responded with an error code.
    pub(crate) fn check(code: i16) -> Result<(), Self> {
        use ResponseError::*;
        let cause = || format!("its leader responds with {}", error_label(code));
        Err(match ResponseError::try_from_code(code) {
            None => return Ok(()),
            Some(MessageTooLarge | RecordListTooLarge) => Self::Final(ApiError::new(
                Code::TooLarge,
                format!("The change is larger than max.message.bytes of the topic {TOPIC} allows"),
            )),
            Some(InvalidRequiredAcks) => Self::unusable("its leader has to be upgraded first"),
            Some(error) if error.is_retriable() => Self::Retriable(cause()),
            Some(_) => Self::unusable(cause()),
        })
    }
}

/// The time that a request has left, and what has held it up last.
#[derive(Clone)]
pub(crate) struct Deadline {
    at: Instant,
    pub(crate) cause: Option<String>,
    first_storage_failure: Option<Instant>,
}

impl Deadline {
    pub(crate) fn begin() -> Self {
        Self {
            at: clock::now() + REQUEST_TIMEOUT,
            cause: None,
            first_storage_failure: None,
        }
    }

    /// Waits for something that other requests hold.
    pub(crate) async fn queue<T>(&self, step: impl Future<Output = T>) -> Result<T, ApiError> {
        let message = "Timed out waiting for the checks of other schemas";
        timeout_at(self.at, step)
            .await
            .map_err(|_| ApiError::new(Code::TimedOut, message))
    }

    /// Waits for the topic.
    pub(crate) async fn wait<T>(&self, step: impl Future<Output = T>) -> Result<T, ApiError> {
        if clock::now() < self.at
            && let Ok(done) = timeout_at(self.at, step).await
        {
            return Ok(done);
        }
        let unknown = "its leader has not answered, or earlier requests take too long";
        let cause = self.cause.as_deref().unwrap_or(unknown);
        let message = format!("Timed out waiting for the topic {TOPIC}: {cause}");
        Err(ApiError::new(Code::TimedOut, message))
    }

    /// Runs `step` once. After a retriable failure, it pauses and returns `None`.
    pub(crate) async fn attempt<T>(
        &mut self,
        step: impl Future<Output = Result<T>>,
    ) -> Result<Option<T>, ApiError> {
        let cause = match self.wait(step).await? {
            Ok(done) => return Ok(Some(done)),
            Err(Failure::Final(error)) => return Err(error),
            Err(Failure::Retriable(cause)) => cause,
            Err(Failure::Storage(cause)) => {
                let now = clock::now();
                if now - *self.first_storage_failure.get_or_insert(now) >= STORAGE_TIMEOUT {
                    let message = format!("The topic {TOPIC} cannot be written: {cause}");
                    return Err(ApiError::new(Code::StoreFailed, message));
                }
                cause
            }
        };
        self.cause = Some(cause);
        tokio::time::sleep(RETRY_BACKOFF).await;
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Attempts a write whose leader's disk is full for the first so many seconds.
    async fn write_after(seconds: u64) -> Result<(), ApiError> {
        let (mut deadline, began) = (Deadline::begin(), clock::now());
        let write = async || {
            if began.elapsed() < Duration::from_secs(seconds) {
                return Err(Failure::Storage("the disk is full".to_owned()));
            }
            Ok(())
        };
        while deadline.attempt(write()).await?.is_none() {}
        Ok(())
    }

    #[tokio::test(start_paused = true)]
    async fn a_write_waits_for_a_full_leader_to_hand_over_but_not_for_room() {
        assert!(write_after(4).await.is_ok());
        let error = write_after(6).await.unwrap_err();
        assert!(
            error
                .message
                .ends_with("cannot be written: the disk is full")
        );
    }
}
