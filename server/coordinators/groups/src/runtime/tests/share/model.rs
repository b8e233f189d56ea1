//! Members and administrators at random, with lost answers, refused appends, failed and late calls, and loads.
//!
//! No Initialize begins a partition anew that a member has, an answered alteration holds, and once the faults end every
//! partition has state and a member. A late Delete, which nothing can fence, is held only to the last.

use std::collections::BTreeMap;

use fastrand::Rng;

use super::*;

const MEMBERS: [&str; 3] = ["a", "b", "c"];
/// Less than a session, so that its member is surely still one.
const FRESH: Duration = Duration::from_secs(40);

struct Client {
    epoch: i32,
    partitions: Vec<i32>,
    sent_at: Instant,
}

struct Model {
    world: World,
    random: Rng,
    has_late_deletes: bool,
    clients: BTreeMap<&'static str, Client>,
    partitions: i32,
    /// Start offsets that were set with success, and not touched since.
    altered: BTreeMap<i32, i64>,
    was_deleted: bool,
}

impl Model {
    fn new(seed: u64) -> Self {
        let (world, mut random) = (World::new(), Rng::with_seed(seed));
        let (has_late_deletes, mut fates) = (random.u8(..4) == 0, random.fork());
        world.set_fates(move |(_, change)| Fate {
            takes_ms: [0, 0, 30, 3_000][fates.usize(..4)],
            fails: fates.u8(..6) == 0,
            is_also_late: fates.bool() && (change.is_some() || has_late_deletes),
        });
        Model {
            world,
            random,
            has_late_deletes,
            clients: BTreeMap::new(),
            partitions: 2,
            altered: BTreeMap::new(),
            was_deleted: false,
        }
    }

    async fn heartbeat(&mut self, id: &'static str, is_answer_lost: bool) {
        let epoch = self.clients.get(id).map_or(0, |client| client.epoch);
        let request = subscribing(id, epoch, &["foo"]);
        let sent_at = Instant::now();
        let told = self.world.groups.share_heartbeat(&request).wait().await;
        self.check();
        match told {
            Ok(_) if is_answer_lost => {}
            Ok(reply) => {
                let new = (reply.assignment).map(|all| all.into_iter().flat_map(|t| t.1).collect());
                let client = Client {
                    epoch: reply.epoch,
                    partitions: new.unwrap(),
                    sent_at,
                };
                self.clients.insert(id, client);
            }
            Err(refusal) if refusal.error == UNAVAILABLE => {}
            Err(_) => _ = self.clients.remove(id),
        }
    }

    async fn leave_all(&mut self) {
        self.clients.clear();
        for id in MEMBERS {
            // It may be no member.
            let _ = self.world.told(beat(id, -1)).await;
        }
    }

    async fn step(&mut self) {
        let (id, index) = (
            MEMBERS[self.random.usize(..3)],
            self.random.i32(0..self.partitions),
        );
        let (groups, group_id) = (self.world.groups.clone(), GroupId::from("g"));
        match self.random.u8(..33) {
            0..=9 => self.heartbeat(id, false).await,
            10 => self.heartbeat(id, true).await,
            11..=13 => self.leave_all().await,
            14..=15 => {
                let start_offset = self.random.i64(1..1_000);
                self.altered.remove(&index);
                if self.world.alter(index, start_offset).await.is_ok() && self.is_quiet() {
                    self.altered.insert(index, start_offset);
                }
            }
            // Nobody waits for these, so that anything can come in between.
            16 => {
                self.altered.clear();
                drop(groups.alter_share_offsets(&group_id, [((FOO, index), 7)].into()));
            }
            17 => {
                self.altered.clear();
                drop(groups.delete_share_offsets(&group_id, [FOO].into()));
            }
            18 => {
                self.altered.clear();
                self.was_deleted = true;
                drop(groups.delete_group(&group_id));
            }
            19 if self.partitions < 5 => {
                self.world.add_partition(FOO, self.partitions);
                self.partitions += 1;
            }
            20 => *self.world.log.refuses_after.lock() = Some(self.random.usize(..3)),
            21 => self.world.log.hold(),
            22..=24 => self.world.log.commit(),
            25 => self.fail_over().await,
            26..=28 => {
                let mut states = self.world.states();
                if let Some(place) = self.random.choice(0..states.late.len()) {
                    let change = states.late.swap_remove(place);
                    // Nobody waits for its answer.
                    let _ = states.apply(change);
                }
            }
            29 => self.world.states().failing_summaries = self.random.usize(..6),
            _ => pass([5, 300, 3_000, 20_000][self.random.usize(..4)]).await,
        }
        self.check();
    }

    /// Whether no task of an administrator is left, which could change the state later.
    fn is_quiet(&self) -> bool {
        Arc::strong_count(&self.world.share) == 2
    }

    async fn fail_over(&mut self) {
        self.world.groups.shards.on_resigned(0);
        self.world.log.lose_uncommitted();
        if self.random.bool() {
            self.world.log.compact();
        }
        // Only its coordinator remembers the epoch of a deleted group.
        if std::mem::take(&mut self.was_deleted) {
            self.world.states().late.clear();
        }
        self.world.fail_over().await;
    }

    fn check(&self) {
        let mut states = self.world.states();
        let begun = std::mem::take(&mut states.begun);
        if self.has_late_deletes {
            return;
        }
        let members = (self.clients.values()).filter(|client| client.sent_at.elapsed() < FRESH);
        for index in members.flat_map(|client| &client.partitions) {
            assert!(!begun.contains(&(FOO, *index)), "{index} began anew");
            assert!(
                states.stored.contains_key(&(FOO, *index)),
                "{index} has no state"
            );
        }
        for (index, start_offset) in &self.altered {
            assert_eq!(states.stored[&(FOO, *index)].1, *start_offset);
        }
    }

    async fn settle(&mut self) {
        self.world.heal();
        self.world.log.commit();
        *self.world.log.refuses_after.lock() = None;
        pass(15_000).await;
        self.world.states().apply_late();
        for _ in 0..12 {
            for id in MEMBERS {
                self.heartbeat(id, false).await;
            }
            pass(5_000).await;
        }
        let assigned = self.clients.values().flat_map(|client| &client.partitions);
        assert!(
            BTreeSet::from_iter(assigned.copied())
                .into_iter()
                .eq(0..self.partitions)
        );
        assert_eq!(self.world.stored().len(), self.partitions as usize);

        let described = self.world.groups.describe_share_group("g");
        self.fail_over().await;
        assert_eq!(self.world.groups.describe_share_group("g"), described);
        self.leave_all().await;
        assert_eq!(self.world.delete_group().await, Ok(()));
        self.world.log.compact();
        assert!(self.world.log.records.lock().is_empty() && self.world.stored().is_empty());
    }
}

#[test]
#[allow(clippy::print_stdout, reason = "a failure shows its seed last")]
fn no_partition_in_use_begins_anew() {
    let number = |name| std::env::var(name).ok().map(|text| text.parse().unwrap());
    let seeds = match number("HIGHWATER_GROUP_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..number("HIGHWATER_GROUP_SEEDS").unwrap_or(30),
    };
    for seed in seeds {
        println!("seed {seed}");
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().start_paused(true).build().unwrap();
        runtime.block_on(async {
            let mut model = Model::new(seed);
            for _ in 0..200 {
                model.step().await;
            }
            model.settle().await;
        });
    }
}
