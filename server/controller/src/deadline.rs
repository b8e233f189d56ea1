//! An optional deadline as a branch of `select!`.

use tokio::time::{Instant, sleep_until};

/// Sleeps until `due`, or forever if nothing is due.
pub(crate) async fn sleep_until_due(due: Option<Instant>) {
    match due {
        Some(due) => sleep_until(due).await,
        None => std::future::pending().await,
    }
}
