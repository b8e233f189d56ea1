use super::Pace::{Fast, Recovering, Slow};
use super::*;

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// A disk that begins a sync as soon as the last one has ended.
#[derive(Default)]
struct Disk {
    watch: SyncWatch,
    now_ms: u64,
    /// When the running sync began, and how long it takes.
    sync: (u64, u64),
}

impl Disk {
    /// A fast disk whose looks come `phase_ms` into each second.
    fn new(phase_ms: u64) -> Self {
        let mut disk = Self::default();
        disk.run(10, 1);
        disk.now_ms += phase_ms;
        disk
    }

    /// So many looks, while each new sync takes `sync_ms`.
    fn run(&mut self, looks: usize, sync_ms: u64) -> Vec<SyncTime> {
        Vec::from_iter((0..looks).map(|_| self.look(|| sync_ms)))
    }

    fn look(&mut self, mut next_ms: impl FnMut() -> u64) -> SyncTime {
        self.now_ms += 1000;
        while self.sync.0 + self.sync.1 <= self.now_ms {
            self.watch.on_sync(ms(self.sync.1));
            self.sync = (self.sync.0 + self.sync.1, next_ms());
        }
        self.watch.on_look(Some(ms(self.now_ms - self.sync.0)));
        self.watch.time()
    }
}

fn paces(times: &[SyncTime]) -> Vec<Pace> {
    let mut paces = Vec::from_iter(times.iter().map(|it| it.pace));
    paces.dedup();
    paces
}

#[test]
fn a_disk_is_slow_after_six_looks_however_long_its_syncs_take_and_stays_so() {
    for sync_ms in [120, 500, 6000, 20_000] {
        let (mut disk, fast) = (Disk::new(0), Disk::new(0).watch.time());
        assert_eq!(paces(&disk.run(5, sync_ms)), [Fast]);
        let times = disk.run(60, sync_ms);
        assert!(times.iter().all(|it| it.is_far_slower_than(fast)));
        let typical = disk.watch.time().typical;
        assert!(typical.abs_diff(ms(sync_ms)) < ms(1), "{typical:?}");
    }
}

#[test]
fn one_stall_does_not_make_a_disk_slow() {
    let mut disk = Disk::new(0);
    let mut times = disk.run(1, 2000);
    assert!(disk.watch.wants_probe());
    times.extend(disk.run(20, 1));
    assert_eq!(paces(&times), [Fast]);
    assert!(!disk.watch.wants_probe());
}

#[test]
fn one_stall_of_a_quiet_disk_does_not_become_its_typical_time() {
    for (mut watch, stall_ms) in [(SyncWatch::default(), 50), (Disk::new(0).watch, 600)] {
        (0..10).for_each(|_| watch.on_look(None));
        watch.on_sync(ms(stall_ms));
        for _ in 0..10 {
            watch.on_look(None);
            assert!(watch.time().typical < NOTICEABLE_SYNC);
            if watch.wants_probe() {
                watch.on_sync(ms(1));
            }
        }
    }
}

#[test]
fn quick_syncs_between_slow_ones_hide_nothing_and_a_rare_slow_one_means_nothing() {
    for (every, slow_ms, pace) in [(10, 900, Slow), (850, 150, Fast)] {
        let (mut disk, mut count) = (Disk::new(0), 0);
        for _ in 0..20 {
            disk.look(|| {
                count += 1;
                if count % every == 0 { slow_ms } else { 1 }
            });
        }
        assert_eq!(disk.watch.time().pace, pace);
    }
}

#[test]
fn disks_that_turn_slow_and_fast_together_are_never_far_slower_than_each_other() {
    for sync_ms in [105, 500, 2000, 6000] {
        for lead in 0..4 {
            let (mut first, mut second) = (Disk::new(0), Disk::new(600));
            let mut times = first.run(40, sync_ms);
            times.extend(first.run(40, 1));
            let mut others = second.run(lead, 1);
            others.extend(second.run(40, sync_ms));
            others.extend(second.run(40, 1));
            for (one, other) in times.into_iter().zip(others) {
                let is_far = one.is_far_slower_than(other) || other.is_far_slower_than(one);
                assert!(!is_far, "{sync_ms} ms, {lead} looks: {one:?} {other:?}");
            }
        }
    }
}

#[test]
fn an_idle_disk_is_no_measure_for_a_slow_one() {
    let (mut slow, mut idle) = (Disk::new(0), Disk::new(0));
    slow.run(10, 500);
    idle.watch.on_look(None);
    let (slow, idle) = (slow.watch.time(), idle.watch.time());
    assert!(!slow.is_far_slower_than(idle));
    assert!(slow.is_slower_than(idle));
}

#[test]
fn a_disk_stays_slower_and_probes_until_it_has_been_fast_for_a_while() {
    let (mut disk, fast) = (Disk::new(0), Disk::new(0).watch.time());
    disk.run(10, 500);
    let mut times = disk.run(8, 1);
    times.extend(disk.run(10, 500));
    times.extend(disk.run(12, 1));
    assert_eq!(paces(&times), [Slow, Recovering, Slow, Recovering]);
    assert!(times.iter().all(|it| it.is_slower_than(fast)));
    assert!(disk.watch.wants_probe());
    assert_eq!(paces(&disk.run(5, 1)), [Recovering, Fast]);
    assert!(!disk.watch.wants_probe());
}

#[test]
fn a_backlog_excuses_slow_syncs_only_while_it_is_being_written() {
    let mut disk = Disk::new(0);
    for _ in 0..100 {
        disk.watch.on_backlog(50 << 20);
        assert_eq!(disk.look(|| 800).pace, Fast);
    }
    assert_eq!(paces(&disk.run(13, 800)), [Fast, Slow]);
    disk.watch.on_backlog(50 << 20);
    assert_eq!(paces(&disk.run(3, 800)), [Slow]);

    let mut overloaded = Disk::new(0);
    for _ in 0..130 {
        overloaded.watch.on_backlog(50 << 20);
        overloaded.look(|| 800);
    }
    assert_eq!(overloaded.watch.time().pace, Slow);

    let mut trickling = Disk::new(0);
    for _ in 0..6 {
        trickling.watch.on_backlog(100 << 10);
        trickling.look(|| 800);
    }
    assert_eq!(trickling.watch.time().pace, Slow);
}
