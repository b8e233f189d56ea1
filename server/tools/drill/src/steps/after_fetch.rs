//! Faults that come right after a fetch, while its records may wait in a buffer.

use std::time::Duration;

use serde_json::json;

use super::{Doubt, Performer, SHORT_WAIT};
use crate::input::PARTS;
use crate::pace::CLIENT_INTERVAL;
use crate::run::{Halt, Run};
use crate::scenario::Step;

/// Time for a client to hand fetched records to the application, and the times to try if that was too short.
const HANDOVER: Duration = Duration::from_millis(100);
const LATER_HANDOVERS: [Duration; 3] = [
    Duration::from_millis(300),
    Duration::from_millis(900),
    Duration::from_millis(2700),
];

impl Performer<'_, '_> {
    /// No request shows when a client hands fetched records to the application, but a fault that came too early shows
    /// afterwards: the application has written nothing, and fetches the records again. The fault is then repeated, each
    /// time later after that fetch.
    pub(super) async fn deliver(&mut self, fault: Step) -> Result<(), Halt> {
        let run = &mut *self.run;
        self.mark = run.log.last;
        let written = run.written();
        let has_acted = |run: &Run<'_>| run.written() > written || run.seen.is_committed;
        let is_served = |run: &Run<'_>| run.fed.ends.keys().any(|it| run.log.served.contains(it));
        let has_fetched = |run: &Run<'_>| {
            run.application.is_running() && (is_served(run) || run.standing().is_fetched)
        };
        run.log.served.clear();
        run.feed(1).await?;
        // Some clients do not fetch while their heartbeat is held.
        let mut has_met_work = run.wait_at_most(SHORT_WAIT, has_fetched).await?;
        run.wait_at_most(HANDOVER, |_| false).await?;
        self.interrupt(fault).await?;
        for handover in LATER_HANDOVERS {
            let run = &mut *self.run;
            let time_for_part = run.pace.timing.storing / PARTS as u32;
            // A rare commit does not show when the application has acted, but the runs without faults do.
            if has_met_work && run.pace.commits_rarely && 2 * handover > time_for_part {
                break;
            }
            run.wait(|run| has_acted(run) || has_fetched(run)).await?;
            if !is_served(run) || run.wait_at_most(handover, has_acted).await? {
                break;
            }
            self.mark = run.log.last;
            match self.interrupt(fault).await {
                Err(Halt::NotReached(_)) => break,
                result => result?,
            }
            has_met_work = true;
        }
        if !has_met_work {
            self.doubt.get_or_insert(Doubt::NotReached(
                "the application had fetched no records at the fault",
            ));
        }
        Ok(())
    }

    /// Performs `fault` on an application that has just fetched records, and forgets where it was reading.
    async fn interrupt(&mut self, fault: Step) -> Result<(), Halt> {
        let run = &mut *self.run;
        if !run.application.is_running() {
            return Err(Halt::NotReached("the application ended before the fault"));
        }
        (run.is_holding, run.has_timed_fault) = (true, true);
        run.log.served.clear();
        // Reading the same records again is no progress, and each recovery may take as long as the first.
        run.renew_patience();
        Box::pin(self.step(fault)).await?;
        self.run.read_log().await?;
        self.run.log.forget_positions();
        Ok(())
    }

    pub(super) async fn hold_heartbeat(&mut self) -> Result<(), Halt> {
        let mut apis = self.reference.habits.apis.iter().map(String::as_str);
        let api = apis.find(|it| it.ends_with("Heartbeat"));
        let hold = json!({ "api": api.unwrap_or("Heartbeat") });
        self.run.cluster.call("hold_requests", hold).await?;
        self.run
            .wait_at_most(CLIENT_INTERVAL, |run| run.log.holds_heartbeat())
            .await
            .map(drop)
    }
}
