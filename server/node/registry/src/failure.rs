//! Why the topic could not be read or written, and for how long a request tries again.

use std::fmt::Display;
use std::time::Duration;

use highwater_console::offsets::error_name;
use highwater_host::clock;
use highwater_subjects::{ApiError, TOPIC};
use kafka_protocol::ResponseError;
use tokio::time::{Instant, timeout_at};

/// Longer than the election after a broker's session has expired, and shorter than the clients' timeouts.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// The most that a request's own checks add to its time. Without a limit, conflicts could repeat them for very long.
const MAX_EXTENSION: Duration = Duration::from_secs(100);
pub(crate) const RETRY_BACKOFF: Duration = Duration::from_millis(50);

pub(crate) const TOO_LARGE: u32 = 42209;
pub(crate) const STORE_FAILED: u32 = 50001;
const TIMED_OUT: u32 = 50002;

pub(crate) type Result<T, E = Failure> = std::result::Result<T, E>;

#[derive(Debug, Clone)]
pub(crate) enum Failure {
    /// It may pass by itself. If an append has failed this way, its records may still be committed.
    Retriable(String),
    Final(ApiError),
}

impl Failure {
    pub(crate) fn retriable(cause: impl Display) -> Self {
        Self::Retriable(cause.to_string())
    }

    pub(crate) fn unusable(cause: impl Display) -> Self {
        let message = format!("The topic {TOPIC} cannot be used: {cause}");
        Self::Final(ApiError::new(STORE_FAILED, message))
    }

    /// Fails if the leader has responded with an error code.
    pub(crate) fn check(code: i16) -> Result<(), Self> {
        use ResponseError::*;
        let cause = || format!("its leader responds with {}", error_name(code));
        Err(match ResponseError::try_from_code(code) {
            None => return Ok(()),
            Some(MessageTooLarge | RecordListTooLarge) => Self::Final(ApiError::new(
                TOO_LARGE,
                format!("The change is larger than max.message.bytes of the topic {TOPIC} allows"),
            )),
            Some(InvalidRequiredAcks) => Self::unusable("its leader has to be upgraded first"),
            Some(error) if error.is_retriable() => Self::Retriable(cause()),
            Some(_) => Self::unusable(cause()),
        })
    }
}

pub(crate) fn internal(cause: impl Display) -> ApiError {
    ApiError::new(500, cause)
}

/// The time that a request has left, and what has held it up last.
pub(crate) struct Deadline {
    at: Instant,
    latest: Instant,
    pub(crate) cause: Option<String>,
}

impl Deadline {
    pub(crate) fn begin() -> Self {
        let at = clock::now() + REQUEST_TIMEOUT;
        Self {
            at,
            latest: at + MAX_EXTENSION,
            cause: None,
        }
    }

    /// Runs the request's own `work`, whose time does not count as waiting. Otherwise a slow broker would check a large
    /// schema, have no time left to write it, and do the same at each retry.
    pub(crate) async fn exempt<T>(&mut self, work: impl Future<Output = T>) -> T {
        let began = clock::now();
        let done = work.await;
        self.at = self.latest.min(self.at + (clock::now() - began));
        done
    }

    pub(crate) async fn wait<T>(&self, step: impl Future<Output = T>) -> Result<T, ApiError> {
        if clock::now() < self.at
            && let Ok(done) = timeout_at(self.at, step).await
        {
            return Ok(done);
        }
        let unknown = "its leader has not answered, or earlier requests take too long";
        let cause = self.cause.as_deref().unwrap_or(unknown);
        let message = format!("Timed out waiting for the topic {TOPIC}: {cause}");
        Err(ApiError::new(TIMED_OUT, message))
    }

    /// Runs `step` once. After a retriable failure, it pauses and returns `None`.
    pub(crate) async fn attempt<T>(
        &mut self,
        step: impl Future<Output = Result<T>>,
    ) -> Result<Option<T>, ApiError> {
        match self.wait(step).await? {
            Ok(done) => Ok(Some(done)),
            Err(Failure::Final(error)) => Err(error),
            Err(Failure::Retriable(cause)) => {
                self.cause = Some(cause);
                tokio::time::sleep(RETRY_BACKOFF).await;
                Ok(None)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_check_leaves_the_time_for_waiting_up_to_a_limit() {
        let mut deadline = Deadline::begin();
        deadline.exempt(sleep(2 * REQUEST_TIMEOUT)).await;
        let most_of_the_time = || sleep(REQUEST_TIMEOUT * 3 / 4);
        assert!(deadline.wait(most_of_the_time()).await.is_ok());
        assert!(deadline.wait(most_of_the_time()).await.is_err());

        let mut deadline = Deadline::begin();
        deadline.exempt(sleep(2 * MAX_EXTENSION)).await;
        assert_eq!(deadline.wait(async {}).await.unwrap_err().code, TIMED_OUT);
    }
}
