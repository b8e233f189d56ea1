//! Members of both protocols come and go while answers are lost, appends are refused and the coordinator moves.

use fastrand::Rng;
use highwater_config::settings::MigrationPolicy;

use super::model_clients::Client;
use super::*;
use crate::state::consumer::ConsumerGroup;

const CLIENTS: usize = 4;

struct Model {
    h: Harness,
    random: Rng,
    clients: [Option<Client>; CLIENTS],
    started: usize,
    partitions: i32,
    /// In hundredths.
    classic_share: u32,
}

impl Model {
    fn new(seed: u64) -> Self {
        let mut random = Rng::with_seed(seed);
        let partitions = random.i32(1..7);
        let mut h = Harness::with_topic(partitions);
        h.configure(|config| {
            config.assignment_interval.default = random.i32(0..2) * 1_000;
            if random.u8(..5) == 0 {
                config.migration_policy = MigrationPolicy::Upgrade;
            }
            if random.bool() {
                config.assignors.reverse();
            }
        });
        Model {
            h,
            classic_share: random.choice([0, 30, 70]).unwrap(),
            random,
            clients: Default::default(),
            started: 0,
            partitions,
        }
    }

    fn step(&mut self) {
        let place = self.random.usize(..CLIENTS);
        let (h, slot) = (&mut self.h, &mut self.clients[place]);
        match (self.random.u32(..100), slot.as_mut()) {
            (0..60, Some(client)) => client.step(h),
            (60..70, Some(client)) => client.reconcile(),
            (70..72, Some(client)) => client.give_up(),
            (72..74, Some(_)) => self.stop(place),
            (0..20, None) => {
                self.started += 1;
                let is_classic = self.random.u32(..100) < self.classic_share;
                let instance_id = (place == 0).then(|| "i".into());
                *slot = Some(Client::new(self.started, is_classic, instance_id));
            }
            (74..82, _) => h.advance(self.random.i64(0..1_500)),
            (82..84, _) => h.append_error = Some(ResponseError::CoordinatorNotAvailable),
            (84..87, _) => h.holds_commits = true,
            (87..93, _) => {
                h.holds_commits = false;
                h.commit();
            }
            (93..97, _) => h.run_searches(),
            (97, _) => h.fail_over(),
            (98, _) if self.partitions < 9 => {
                h.add_partitions(T, self.partitions..self.partitions + 1);
                self.partitions += 1;
                // As a classic leader does when it sees the partition.
                let classic = self.clients.iter_mut().flatten().filter(|c| c.is_classic);
                classic.for_each(Client::notice_metadata);
            }
            (99, _) => {
                let token = h.token();
                let (_, effects) = h.shard.delete_groups(&["g".into()], token);
                h.run_effects(effects);
            }
            _ => {}
        }
    }

    /// The client crashes, or leaves without waiting for the answer.
    fn stop(&mut self, place: usize) {
        let client = self.clients[place].take().unwrap();
        if self.random.u8(..4) == 0 || client.member_id.is_empty() {
            return;
        }
        if !client.is_classic {
            self.h.send(&ConsumerHeartbeat {
                instance_id: client.instance_id.clone(),
                ..beat(&client.member_id, if place == 0 { -2 } else { -1 })
            });
        } else if place != 0 {
            let _ = self.h.leave("g", &client.member_id);
        }
    }

    fn is_member(&self, member_id: &str) -> bool {
        let classic = self.h.shard.group("g").map(Group::members);
        let consumer = self.h.shard.consumers.get("g");
        classic.is_some_and(|members| members.contains_key(member_id))
            || consumer.is_some_and(|group| group.stored.members.contains_key(member_id))
    }

    fn check(&mut self) {
        // A real client stops reading when its session has run out, whether it is told so or not.
        for place in 0..CLIENTS {
            let client = self.clients[place].as_ref();
            let is_removed = client.is_some_and(|c| c.epoch > 0 && !self.is_member(&c.member_id));
            if let Some(client) = self.clients[place].as_mut().filter(|_| is_removed) {
                client.give_up();
                client.lose_everything();
            }
        }
        let read = self.read();
        assert!(
            read.is_sorted_by(|a, b| a < b),
            "read twice: {:#?}",
            self.clients
        );
        let shard = &self.h.shard;
        if let Some(group) = shard.consumers.get("g") {
            let stored = &group.stored;
            assert_eq!(group.index, ConsumerGroup::new(stored.clone()).index);
            assert!(group.index.owners.values().all(|owners| *owners == 1));
            assert!(stored.assignment_epoch() <= stored.epoch());
            let mut epochs = stored.members.keys().map(|id| stored.current(id).epoch);
            assert!(epochs.all(|epoch| epoch <= stored.assignment_epoch()));
            assert!(
                shard
                    .group("g")
                    .is_none_or(|simple| simple.members.is_empty())
            );
        }
        if self.h.uncommitted.is_empty() {
            let live = shard.consumers.get("g").map(|group| &group.stored);
            assert_eq!(live, shard.committed.get("g"));
            assert_eq!(
                shard.sessions.len(),
                live.map_or(0, |group| group.members.len())
            );
            assert!(shard.outgoing.is_empty());
            if self.random.u8(..20) == 0 {
                assert_eq!(shard.committed, self.h.replayed().committed);
            }
        }
    }

    fn read(&self) -> Vec<i32> {
        let clients = self.clients.iter().flatten();
        let mut read: Vec<_> = clients.flat_map(|client| client.reads.clone()).collect();
        read.sort_unstable();
        read
    }

    /// Without faults, and when the sessions of the crashed are over, every partition is read and shares are even.
    fn settle(&mut self) {
        (self.h.holds_commits, self.h.append_error) = (false, None);
        self.h.commit();
        for _ in 0..120 {
            for place in 0..CLIENTS {
                if let Some(client) = &mut self.clients[place] {
                    client.step(&mut self.h);
                    client.step(&mut self.h);
                    client.reconcile();
                }
                self.check();
            }
            self.h.run_searches();
            self.h.advance(1_000);
        }
        let clients: Vec<_> = self.clients.iter().flatten().collect();
        if clients.is_empty() {
            return;
        }
        let share = self.partitions as usize / clients.len();
        let is_settled = |client: &&Client| {
            client.is_at_rest() && (share..=share + 1).contains(&client.reads.len())
        };
        assert!(
            clients.iter().all(is_settled),
            "{clients:#?}\n{:#?}",
            self.h.shard
        );
        assert_eq!(
            self.read(),
            Vec::from_iter(0..self.partitions),
            "{:#?}",
            self.h.shard
        );
    }
}

/// `HIGHWATER_GROUP_SEEDS` runs more of them.
#[test]
fn no_partition_is_read_twice_and_the_group_settles() {
    let seeds = std::env::var("HIGHWATER_GROUP_SEEDS").map_or(80, |seeds| seeds.parse().unwrap());
    let fails = |seed: &u64| {
        let run = || {
            let mut model = Model::new(*seed);
            for _ in 0..600 {
                model.step();
                model.check();
            }
            model.settle();
        };
        std::panic::catch_unwind(run).is_err()
    };
    assert_eq!(Vec::from_iter((0..seeds).filter(fails).take(5)), [0; 0]);
}
