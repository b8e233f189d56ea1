//! An append to a file for which space is being reserved.

use std::fs::File;
use std::io::{self, IoSlice, Write};
use std::ops::Range;
use std::sync::mpsc;

use highwater_host::fs::Space;
use highwater_host::{Host, task};
use highwater_storage::log_manager::UpkeepSettings;
use parking_lot::Mutex;
use test_kit::wait::PATIENCE;

use super::*;

/// As on ext4, a write waits for a reservation. That lasts until the test ends it.
struct SlowReservation {
    file_lock: Mutex<()>,
    begun: mpsc::Sender<()>,
    end: Mutex<mpsc::Receiver<()>>,
}

impl Host for SlowReservation {
    fn space(&self, _: &std::path::Path) -> io::Result<Space> {
        Ok(Space {
            total_bytes: 1 << 31,
            usable_bytes: 1 << 30,
        })
    }

    fn reserve_ahead(&self, _: &File, _: Range<u64>) -> io::Result<()> {
        let _locked = self.file_lock.lock();
        self.begun.send(()).expect("the test listens");
        let ended = self.end.lock().recv_timeout(PATIENCE);
        ended.expect("the network thread still serves others");
        Ok(())
    }

    /// The test's writes all go to the file's end, where its position is.
    fn write_vectored_at(
        &self,
        mut file: &File,
        parts: &[IoSlice<'_>],
        _: u64,
    ) -> io::Result<usize> {
        let _locked = self.file_lock.lock();
        file.write_vectored(parts)
    }
}

#[test]
fn an_append_that_waits_for_a_reservation_holds_up_no_other_connection() {
    let fixture = Arc::new(Fixture::leading(1, &[B1]));
    let queues = fixture.logs.start_upkeep(UpkeepSettings {
        reserve_ahead_bytes: 400,
        writeback_bytes: 0,
        recovery_mark_bytes: 0,
    });
    fixture.append(100, Acks::Leader).expect("appended");
    let ((begun, has_begun), (end, ended)) = (mpsc::channel(), mpsc::channel());
    let _host = highwater_host::enter(Arc::new(SlowReservation {
        file_lock: Mutex::default(),
        begun: begun.clone(),
        end: Mutex::new(ended),
    }));
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    let runtime = task::build_runtime(builder.worker_threads(1)).expect("a runtime");

    let of_upkeep = Arc::clone(&fixture);
    let upkeep = runtime.spawn_blocking(move || of_upkeep.logs.run_upkeep(&queues[0]));
    has_begun.recv_timeout(PATIENCE).expect("a reservation");
    let producer = runtime.spawn(async move {
        begun.send(()).expect("the test listens");
        fixture.append(1, Acks::Leader).expect("appended");
    });
    has_begun.recv_timeout(PATIENCE).expect("an append");
    runtime.spawn(async move { end.send(()) });
    runtime.block_on(upkeep).expect("reserved");
    runtime.block_on(producer).expect("appended");
}
