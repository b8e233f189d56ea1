//! A fetch that is not answered at once: it waits for records, reads them from disk, or both.

use std::ops::ControlFlow;

use highwater_host::{clock, task};
use highwater_wire::ResponseBody;

use super::Fetch;
use super::evaluate::Pass;
use crate::fetch_session::FetchContext;

impl Fetch {
    /// Waits if the fetch `is_parked`, and then reads what is not in the page cache. The permissions were `checked_at` that
    /// [offset of the metadata](Self::metadata_offset).
    pub(super) async fn answer_later(
        mut self,
        mut context: FetchContext,
        mut is_parked: bool,
        checked_at: Option<i64>,
    ) -> ResponseBody {
        let mut may_wait_again = true;
        loop {
            if is_parked {
                let mut evaluation = self.wait(&mut context).await;
                // A permission that was revoked during the wait must not yield the records that were written since.
                if self.metadata_offset() != checked_at {
                    self.authorize(&context);
                    if !self.denials.is_empty() {
                        evaluation = self.evaluate(&context, Pass::Again { may_wait: false });
                    }
                }
                if !evaluation.is_cold() {
                    return self.answer(context, evaluation);
                }
            }
            // On a blocking thread, so that the disk holds up no other connection.
            match task::spawn_blocking(move || self.read_from_disk(context, may_wait_again)).await {
                Ok(ControlFlow::Break(response)) => return response,
                Ok(ControlFlow::Continue(unanswered)) => (self, context) = unanswered,
                Err(error) => {
                    tracing::error!(%error, "reading records from disk for a fetch request failed");
                    return ResponseBody::unencodable();
                }
            }
            (is_parked, may_wait_again) = (true, false);
        }
    }

    /// Evaluates the fetch again and answers it. A consumer's that finds only batches which have to be repaired first is
    /// given back, if it `may_wait_again`.
    fn read_from_disk(
        self,
        context: FetchContext,
        may_wait_again: bool,
    ) -> ControlFlow<ResponseBody, (Self, FetchContext)> {
        let mut evaluation = self.evaluate(&context, Pass::Again { may_wait: true });
        evaluation.prefault();
        if may_wait_again
            && self.reader.follower.is_none()
            && evaluation.bytes() == 0
            && !evaluation.is_due(&self.limits)
            && clock::now() < self.deadline
        {
            return ControlFlow::Continue((self, context));
        }
        ControlFlow::Break(self.answer(context, evaluation))
    }
}
