use std::time::{Duration, SystemTime};

use super::Growth::{Addition, Change, Member, Minor, New, Return};
use super::*;
use crate::{Entered, Host, enter};

const MIB: usize = 1 << 20;

/// An allocator whose figure the test sets. Its clock goes on by a second each time that it is read.
#[derive(Default)]
struct Allocator {
    bytes: AtomicUsize,
    seconds: AtomicUsize,
    measurements: AtomicUsize,
}

impl Host for Allocator {
    fn allocated_bytes(&self) -> Option<usize> {
        self.measurements.fetch_add(1, Relaxed);
        Some(self.bytes.load(Relaxed))
    }

    fn wall_time(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(1 + self.seconds.fetch_add(1, Relaxed) as u64)
    }
}

/// A node of 100 MiB.
struct Node {
    memory: Arc<NodeMemory>,
    allocator: Arc<Allocator>,
    _entered: Entered,
}

impl Node {
    fn new() -> Self {
        let allocator = Arc::<Allocator>::default();
        Node {
            memory: NodeMemory::new(100 * MIB),
            _entered: enter(allocator.clone()),
            allocator,
        }
    }

    fn allocate(&self, mib: usize) {
        self.allocator.bytes.store(mib * MIB, Relaxed);
        self.memory.measure();
    }

    fn account(&self, set_mib: Option<usize>) -> Account {
        let set = set_mib.map(|mib| mib * MIB);
        Account::new(&self.memory, bound(set))
    }
}

fn bound(limit: Option<usize>) -> Bound {
    Bound {
        key: "kind.max.bytes",
        limit,
        is_set: limit.is_some(),
        eighths: |growth| if growth == New { 5 } else { 12 },
    }
}

fn holding(account: &Account, mib: usize, takeovers: isize) -> Tally {
    let mut tally = Tally::new(account);
    let (held, copies) = (mib * MIB, 0);
    tally.set(Count {
        held,
        copies,
        takeovers,
    });
    tally
}

/// The first kind of growth that is still admitted.
fn admitted(account: &Account) -> Option<Growth> {
    let mut all = [New, Minor, Addition, Member, Return, Change].into_iter();
    all.find(|growth| account.admit("Request", 1000, *growth).is_ok())
}

#[test]
fn the_measured_figure_decides_whatever_the_count_says() {
    let node = Node::new();
    let groups = node.account(None);
    for counted in [31, 500] {
        let _tally = holding(&groups, counted, 0);
        let at = |mib| {
            node.allocate(mib);
            admitted(&groups)
        };
        assert_eq!(
            [59, 60, 68, 72, 76].map(at),
            [New, Minor, Addition, Member, Change].map(Some)
        );
        assert_eq!((at(80), groups.admit("Request", 0, New)), (None, Ok(())));
    }
}

#[test]
fn a_refusal_rests_on_a_new_measurement_and_small_growth_on_few() {
    let node = Node::new();
    node.allocate(90);
    node.allocator.bytes.store(MIB, Relaxed);
    let groups = node.account(None);
    (0..1000).for_each(|_| assert_eq!(admitted(&groups), Some(New)));
    assert_eq!(node.allocator.measurements.load(Relaxed), 4);
    node.allocator.bytes.store(90 * MIB, Relaxed);
    let refusal = groups.admit("JoinGroup", MIB, Change).unwrap_err();
    assert!(refusal.starts_with("JoinGroup needs 1048576 bytes, but the node is short of memory"));
}

#[test]
fn a_takeover_uses_the_room_that_was_kept_for_it() {
    let node = Node::new();
    let groups = node.account(None);
    let _own = holding(&groups, 23, 2);
    node.allocate(23);
    let shown = || Vec::from_iter(node.memory.usage().map(|it| (it.budget, it.used / MIB)));
    assert_eq!(shown(), [("process", 23), ("takeover", 69)]);
    let has_room = || [MIB, 2 * MIB].map(|bytes| groups.has_room(bytes, New));
    assert_eq!(has_room(), [true, false]);
    let _second = holding(&groups, 23, -1);
    node.allocate(46);
    assert_eq!(has_room(), [true, false]);
    let _third = holding(&groups, 26, -1);
    node.allocate(72);
    assert_eq!(shown(), [("process", 72)]);
    assert_eq!(admitted(&groups), Some(Member));
}

#[test]
fn only_members_that_return_may_take_the_room_of_a_takeover() {
    let node = Node::new();
    let groups = node.account(None);
    let _own = holding(&groups, 30, 2);
    node.allocate(30);
    assert_eq!(admitted(&groups), Some(Return));
    assert!(!groups.has_room(1, Change));
    // What one broker's share needs stays free.
    let _more = holding(&groups, 8, 2);
    node.allocate(38);
    assert_eq!(admitted(&groups), None);
}

#[test]
fn the_kind_that_fills_the_memory_is_refused_before_the_others_and_they_before_its_members() {
    let node = Node::new();
    let groups = node.account(None);
    let transactions = groups.sibling();
    let (_groups, _ids) = (holding(&groups, 37, 0), holding(&transactions, 29, 0));
    let at = |mib| {
        node.allocate(mib);
        [admitted(&groups), admitted(&transactions)].map(Option::unwrap)
    };
    assert_eq!(
        [at(66), at(70), at(74)],
        [[Minor, New], [Addition; 2], [Member; 2]]
    );
    assert_eq!(admitted(&groups.sibling()), Some(New));
}

#[test]
fn a_budget_that_is_set_bounds_its_kinds_and_takes_the_place_of_the_first_marks() {
    let node = Node::new();
    let groups = node.account(Some(80));
    let transactions = groups.sibling();
    let mut tally = holding(&groups, 49, 2);
    node.allocate(67);
    assert_eq!(admitted(&groups), Some(New));
    tally.set(Count::new(49 * MIB, MIB));
    let refusal = transactions.admit("InitProducerId", 1, New).unwrap_err();
    assert!(refusal.ends_with("52428800 of kind.max.bytes=83886080 are in use."));
    assert!(groups.usage().is_high());
    drop(tally);
    assert_eq!((groups.used(), node.memory.reserve()), (0, 0));
}

#[test]
fn without_an_allocator_the_counts_are_the_figure() {
    let groups = Account::new(&NodeMemory::new(100 * MIB), bound(None));
    let tally = holding(&groups, 62, 0);
    assert_eq!(admitted(&groups), Some(Minor));
    drop(tally);
    assert_eq!(admitted(&groups), Some(New));
}
