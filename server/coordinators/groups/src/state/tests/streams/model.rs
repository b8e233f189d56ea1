//! Threads that behave as those of Kafka Streams do, in a seeded run with faults of all kinds.
//!
//! After every step no task is active twice, no process has a task twice, and a thread can commit for its active tasks.
//! When the faults end, every task gets its owner and its standbys, and every thread knows the endpoints.

use fastrand::Rng;

use super::offsets::committing;
use super::*;

const STEPS: usize = 250;
const THREADS: usize = 6;
const PROCESSES: usize = 3;

#[derive(Clone, Debug, Default)]
struct Thread {
    id: String,
    process: String,
    instance: Option<String>,
    epoch: i32,
    /// It takes new tasks up at once and gives old ones up late, which is the worst case.
    running: TasksByRole,
    told: TasksByRole,
    /// It names its tasks only when they differ from these.
    last_sent: Option<TasksByRole>,
    endpoint_epoch: i32,
    endpoints: Arc<[EndpointPartitions]>,
}

impl Thread {
    fn request(&mut self, epoch: i32) -> StreamsHeartbeat {
        let mut request = if epoch == 0 {
            with_endpoint(joining(&self.id, &self.process), &self.id)
        } else if self.last_sent.replace(self.running.clone()).as_ref() == Some(&self.running) {
            beat(&self.id, epoch)
        } else {
            owning(&self.id, epoch, &text_of(&self.running))
        };
        request.member.instance_id = self.instance.as_deref().map(Arc::from);
        request.endpoint_epoch = self.endpoint_epoch;
        request
    }

    fn take(&mut self, reply: StreamsReply) {
        (self.epoch, self.endpoint_epoch) = (reply.epoch, reply.endpoint_epoch);
        self.endpoints = reply.endpoints.unwrap_or(self.endpoints.clone());
        self.told = reply.tasks.unwrap_or(self.told.clone());
        let running = &mut self.running;
        running.active.extend(self.told.active.iter().cloned());
        running.standby.extend(self.told.standby.iter().cloned());
        running.standby = &running.standby - &running.active;
    }

    fn lose_tasks(&mut self) {
        (self.running, self.told, self.last_sent) = Default::default();
    }
}

/// What becomes of a heartbeat.
#[derive(Clone, Copy, PartialEq)]
enum Fate {
    Answered,
    AnswerLost,
    AppendRefused,
    /// The coordinator dies, and its successor has only the first batches of the append.
    CoordinatorLost,
}

struct Model {
    app: App,
    rng: Rng,
    threads: [Option<Thread>; THREADS],
    started: usize,
    partitions: i32,
}

impl Model {
    fn heartbeat(&mut self, place: usize, fate: Fate) {
        let Some(thread) = &mut self.threads[place] else {
            return;
        };
        let app = &mut self.app;
        app.append_error = (fate == Fate::AppendRefused).then_some(ResponseError::NotCoordinator);
        app.cuts = Some(Vec::new());
        let answer = app.send(thread.request(thread.epoch));
        app.append_error = None;
        if fate == Fate::CoordinatorLost {
            let cut = self.rng.choice(app.cuts.take().unwrap());
            app.log.truncate(cut.unwrap_or(usize::MAX));
            app.now.wall_ms += 1_000;
            app.reload();
        }
        match answer.map_err(|refusal| refusal.error) {
            _ if matches!(fate, Fate::AnswerLost | Fate::CoordinatorLost) => {
                thread.last_sent = None
            }
            Ok(reply) => {
                for topic in reply.missing_topics.iter() {
                    app.create_topic(&topic.name, topic.partitions);
                }
                thread.take(reply);
            }
            Err(ResponseError::NotCoordinator | ResponseError::UnreleasedInstanceId) => {
                thread.last_sent = None;
            }
            Err(ResponseError::UnknownMemberId | ResponseError::FencedMemberEpoch) => {
                thread.lose_tasks();
                thread.epoch = 0;
            }
            Err(error) => panic!("{error:?} for {thread:?}"),
        }
    }

    fn reconcile(&mut self, place: usize) {
        if let Some(thread) = &mut self.threads[place] {
            thread.running = thread.told.clone();
        }
    }

    /// A thread in every second place is static. It may come back in another process.
    fn start(&mut self, place: usize) {
        self.started += 1;
        self.threads[place].get_or_insert(Thread {
            id: format!("m{}", self.started),
            process: format!("p{}", self.rng.usize(..PROCESSES)),
            instance: place.is_multiple_of(2).then(|| format!("i{place}")),
            ..Thread::default()
        });
    }

    fn stop(&mut self, place: usize) {
        if let Some(mut thread) = self.threads[place].take() {
            let epoch = if thread.instance.is_some() { -2 } else { -1 };
            // It may have been removed already.
            let _ = self.app.send(thread.request(epoch));
        }
    }

    fn replace_topics(&mut self) {
        self.partitions = self.rng.i32(1..=4);
        for name in ["in", "rep", "log"] {
            self.app.delete_topic(name);
        }
        self.app.create_topic("in", self.partitions);
    }

    /// A thread that the coordinator has removed is fenced by its epoch; what it still runs does not count.
    fn advance(&mut self, by_ms: i64) {
        self.app.advance(by_ms);
        let stored = self.app.shard.committed.get("g");
        for thread in self.threads.iter_mut().flatten() {
            if !stored.is_some_and(|stored| stored.members.contains_key(&*thread.id)) {
                thread.lose_tasks();
            }
        }
    }

    fn step(&mut self) {
        let place = self.rng.usize(..THREADS);
        match self.rng.u32(..100) {
            0..38 => self.heartbeat(place, Fate::Answered),
            38..50 => self.heartbeat(place, Fate::AnswerLost),
            50..53 => self.heartbeat(place, Fate::AppendRefused),
            53..55 => self.heartbeat(place, Fate::CoordinatorLost),
            55..73 => self.reconcile(place),
            73..84 => self.start(place),
            84..89 => self.stop(place),
            89 => self.threads[place] = None,
            90 => self.replace_topics(),
            91 => {
                let standbys = self.rng.i32(0..=2);
                (self.app).configure(|config| config.standby_replicas.default = standbys);
            }
            92 => {
                self.app.assert_matches_log();
                self.app.compact();
            }
            _ => {
                let by_ms = self.rng.i64(0..4_000);
                self.advance(by_ms);
            }
        }
    }

    fn check(&self) {
        let (mut active, mut held) = (BTreeSet::new(), BTreeSet::new());
        for thread in self.threads.iter().flatten() {
            for (task, _) in thread.running.iter() {
                let is_once = held.insert((&thread.process, task));
                assert!(is_once, "{} has {task:?} twice", thread.process);
            }
            for task in &thread.running.active {
                assert!(active.insert(task), "{task:?} is active twice");
                let topic = if &*task.0 == "0" { "in" } else { "rep" };
                let commit = committing(&thread.id, thread.epoch, topic, task.1);
                let verdict = self.app.shard.validate_for_other_types(&commit, false);
                assert_eq!(verdict, Some(Ok(())), "{thread:?} cannot commit");
            }
        }
    }

    /// Long enough for the sessions of crashed threads to end.
    fn settle(&mut self) {
        self.start(1);
        for _ in 0..STREAMS_SESSION_MS / 4_000 + 10 {
            for place in 0..THREADS {
                self.heartbeat(place, Fate::Answered);
                self.check();
                self.reconcile(place);
            }
            self.advance(4_000);
        }
    }

    fn assert_converged(&self) {
        let (group, threads) = (self.app.described(), || self.threads.iter().flatten());
        assert_eq!(group.state, "Stable", "the group does not converge");
        assert_eq!(group.members.len(), threads().count());
        let processes = BTreeSet::from_iter(threads().map(|thread| &thread.process)).len();
        let standbys = self.app.common.config.load().standby_replicas.default as usize;
        let partitions = self.partitions as usize;
        let count = |of: fn(&TasksByRole) -> usize| threads().map(|t| of(&t.running)).sum();
        assert_eq!(
            (count(|t| t.active.len()), count(|t| t.standby.len())),
            (2 * partitions, standbys.min(processes - 1) * partitions),
            "tasks are not run"
        );
        let active = threads().map(|thread| (&*thread.id, thread.running.active.len()));
        let active = BTreeMap::from_iter(active);
        for thread in threads() {
            let known = thread.endpoints.iter().map(|at| {
                let partitions = at.active.iter().map(|(_, indexes)| indexes.len());
                (&*at.endpoint.host, partitions.sum())
            });
            assert_eq!(BTreeMap::from_iter(known), active, "endpoints are stale");
        }
        self.app.assert_matches_log();
    }
}

fn run(seed: u64) {
    let mut model = Model {
        app: App::new(),
        rng: Rng::with_seed(seed),
        threads: Default::default(),
        started: 0,
        partitions: 2,
    };
    let [standbys, is_delayed, has_interval] = [2, 1, 1].map(|most| model.rng.i32(0..=most));
    model.app.configure(|config| {
        config.standby_replicas.default = standbys;
        config.initial_rebalance_delay.default = is_delayed * 3_000;
        config.assignment_interval.default = has_interval * 1_000;
    });
    for _ in 0..STEPS {
        model.step();
        model.check();
    }
    model.settle();
    model.assert_converged();
}

/// `HIGHWATER_GROUP_SEEDS` runs more of them, and `HIGHWATER_GROUP_SEED` one.
#[test]
fn no_task_is_run_twice_and_the_group_converges() {
    let number = |name| Some(std::env::var(name).ok()?.parse::<u64>().unwrap());
    let seeds = match number("HIGHWATER_GROUP_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..number("HIGHWATER_GROUP_SEEDS").unwrap_or(50),
    };
    for seed in seeds {
        let is_fine = std::panic::catch_unwind(|| run(seed)).is_ok();
        assert!(is_fine, "HIGHWATER_GROUP_SEED={seed}");
    }
}
