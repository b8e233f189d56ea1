//! One run: in each round a broker and a client fail together, and then all has to go on.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use kafka_protocol::messages::FindCoordinatorRequest;
use rustix::process::Signal;

use super::checkers::{Verdict, check};
use super::history::{Event, History, Topic};
use super::workload::{Client, PARTITIONS, TRANSACTION_TIMEOUT, Workload};
use crate::broker::BrokerKind;
use crate::cluster::{Cluster, ClusterOptions};
use crate::faults::history::Value;
use crate::faults::nemesis;
use crate::faults::plan::{Fault, Kind, Plan};
use crate::faults::replicas::{compare, ends, wait_until_in_sync};
use crate::process::poll;
use crate::raw::code;

const KINDS: [Kind; 3] = [Kind::Kill, Kind::Pause, Kind::Isolate];
const COPIER: &str = "copy";
const WRITERS: [&str; 4] = ["produce", "produce-v1", COPIER, "produce"];
const READERS: usize = 2;
/// Longer than a broker's session and a transaction's time-out.
const LONGEST_FAULT: Duration = Duration::from_secs(5);
/// For markers, the clients' retries, and a busy machine.
const WAIT_MARGIN: Duration = Duration::from_secs(10);

/// What a run did, and what it found.
#[derive(Debug)]
pub struct Report {
    /// How often each thing was done.
    pub faults: BTreeMap<String, u32>,
    /// Batches compared between replicas.
    pub batches_compared: usize,
    /// What the clients' history says.
    pub verdict: Verdict,
}

/// Begins faults for so long, and until each kind has had its turn. A finding is no error: it is in the report.
///
/// # Errors
/// When the cluster does not start or recover, the clients do not get on, or replicas differ at the end.
pub fn run(kind: BrokerKind, seed: u64, lasts: Duration) -> Result<Report> {
    let options = ClusterOptions::new()
        .with_controller_apart()
        .with_network()
        .set("broker.session.timeout.ms", 2000)
        .set("replica.lag.time.max.ms", 2000)
        .set("leader.imbalance.check.interval.seconds", 3)
        .set("offsets.topic.num.partitions", PARTITIONS)
        .set("transaction.state.log.num.partitions", PARTITIONS)
        .set(
            "transaction.abort.timed.out.transaction.cleanup.interval.ms",
            500,
        );
    let mut cluster = Cluster::start(kind, &options)?;
    for topic in Topic::ALL {
        cluster.create_topic(topic.name(), &[&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]], &[]);
    }
    let mut run = Run {
        workload: Workload::new(&mut cluster)?,
        writers: Vec::new(),
        zombies: Vec::new(),
        faults: BTreeMap::new(),
        cluster,
    };
    run.play(seed, lasts)
        .with_context(|| run.cluster.ends_of_logs(40) + &run.workload.end_of_log())
}

struct Run {
    writers: Vec<Client>,
    zombies: Vec<Client>,
    workload: Workload,
    cluster: Cluster,
    faults: BTreeMap<String, u32>,
}

impl Run {
    fn play(&mut self, seed: u64, lasts: Duration) -> Result<Report> {
        let mut start = |roles: &[&'static str]| -> Result<Vec<Client>> {
            roles
                .iter()
                .map(|role| self.workload.start(&self.cluster, role, None))
                .collect()
        };
        let readers = start(&["read"; READERS])?;
        self.writers = start(&WRITERS)?;
        self.wait_for_progress()?;
        let plan = |seed| Plan::new(seed, &KINDS, &[1, 2, 3], LONGEST_FAULT);
        let begun = Instant::now();
        for (round, (of_broker, of_client)) in plan(seed).zip(plan(!seed)).enumerate() {
            if round >= KINDS.len() && begun.elapsed() >= lasts {
                break;
            }
            self.round(round, of_broker, of_client.kind)
                .with_context(|| {
                    format!(
                        "round {round}: {} of a broker, {} of a client",
                        of_broker.kind, of_client.kind
                    )
                })?;
        }
        let batches_compared = self.finish()?;
        readers.into_iter().try_for_each(Client::end)?;
        Ok(Report {
            faults: std::mem::take(&mut self.faults),
            batches_compared,
            verdict: check(self.workload.history()?, TRANSACTION_TIMEOUT + WAIT_MARGIN),
        })
    }

    fn round(&mut self, round: usize, fault: Fault, client_fault: Kind) -> Result<()> {
        let index = round % WRITERS.len();
        let (target, node) = match round % 2 {
            // That of the failing client, or of another.
            0 => (
                "coordinator",
                self.coordinator((index + fault.other as usize - 1) % WRITERS.len()),
            ),
            _ => ("leader", self.leader(fault.node % PARTITIONS)),
        };
        let node = node.with_context(|| format!("there is no {target}"))?;
        for done in [
            format!("{} {target}", fault.kind),
            format!("{client_fault} client"),
        ] {
            *self.faults.entry(done).or_default() += 1;
        }
        self.workload.note(Event::Disturbed)?;
        let zombie = self.strike_client(index, client_fault)?;
        let ongoing = nemesis::begin(&mut self.cluster, Fault { node, ..fault })?;
        std::thread::sleep(fault.lasts);
        nemesis::end(&mut self.cluster, ongoing)?;
        self.cluster.network()?.heal();
        let internal = ["__transaction_state", "__consumer_offsets"];
        for topic in Topic::ALL.map(Topic::name).into_iter().chain(internal) {
            wait_until_in_sync(&self.cluster, topic, PARTITIONS)?;
        }
        self.workload.note(Event::Healthy)?;
        self.wait_for_progress()?;
        if let Some(zombie) = zombie {
            zombie.signal(Signal::CONT)?;
            self.zombies.push(zombie);
        }
        Ok(())
    }

    /// Returns a paused client, which a successor fences meanwhile.
    fn strike_client(&mut self, index: usize, kind: Kind) -> Result<Option<Client>> {
        let client = &mut self.writers[index];
        match kind {
            // The successor has another id, so only the time-out ends what is open.
            Kind::Kill => *client = self.workload.start(&self.cluster, client.role, None)?,
            Kind::Pause => {
                client.signal(Signal::STOP)?;
                client.dismiss();
                let successor = self.workload.start(
                    &self.cluster,
                    client.role,
                    Some(&client.transactional_id),
                )?;
                return Ok(Some(std::mem::replace(client, successor)));
            }
            _ => self
                .cluster
                .network()?
                .partition(&[client.number], &self.cluster.shape().brokers()),
        }
        Ok(None)
    }

    fn coordinator(&self, writer: usize) -> Option<i32> {
        let request = FindCoordinatorRequest::default()
            .with_key_type(1)
            .with_key(self.writers[writer].transactional_id.clone().into());
        poll(Cluster::PATIENCE, || {
            let response = self.cluster.connect(1).ok()?.call(3, &request).ok()?;
            (response.error_code == code::NONE).then_some(response.node_id.0)
        })
    }

    fn leader(&self, partition: i32) -> Option<i32> {
        poll(Cluster::PATIENCE, || {
            let view = self
                .cluster
                .partition(1, Topic::Lists.name(), partition)
                .ok()?;
            (view.leader >= 0).then_some(view.leader)
        })
    }

    /// Until every producer has committed, and every reader has got a new value from every partition.
    fn wait_for_progress(&mut self) -> Result<()> {
        let from = self.workload.history()?.len();
        let is_met = self.workload.wait_until(|history| {
            let (mut sent, mut producers, mut reads) =
                (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
            for (_, event) in &history[from..] {
                match *event {
                    Event::Send(_, value, _) => _ = sent.insert(value),
                    Event::Committed(id) => _ = producers.insert(id >> 32),
                    Event::Read(reader, partition, _, Some(value)) if sent.contains(&value) => {
                        reads.insert((reader, partition));
                    }
                    _ => {}
                }
            }
            producers.len() >= WRITERS.len() - 1
                && reads.len() == READERS * Topic::ALL.len() * PARTITIONS as usize
        })?;
        ensure!(is_met, "the clients do not get on");
        Ok(())
    }

    /// Returns how many batches were compared.
    fn finish(&mut self) -> Result<usize> {
        self.workload.note(Event::Disturbed)?;
        let producers = self.writers.extract_if(.., |client| client.role != COPIER);
        producers
            .chain(self.zombies.drain(..))
            .try_for_each(Client::end)?;
        let compared = self.read_to_end(Topic::Lists)?;
        // If not, the checker names what is missing.
        self.workload.wait_until(|history| {
            values(history, Topic::Lists).is_subset(&values(history, Topic::Copies))
        })?;
        self.writers.drain(..).try_for_each(Client::end)?;
        Ok(compared + self.read_to_end(Topic::Copies)?)
    }

    fn read_to_end(&mut self, topic: Topic) -> Result<usize> {
        let ends = ends(&self.cluster, topic.name(), PARTITIONS)?;
        let is_met = self.workload.wait_until(|history| {
            let at_end = history.iter().filter_map(|(_, event)| match *event {
                Event::Read(reader, (of, index), offset, _)
                    if of == topic && offset + 1 >= ends[&index] =>
                {
                    Some((reader, index))
                }
                _ => None,
            });
            BTreeSet::from_iter(at_end).len() == READERS * ends.len()
        })?;
        ensure!(
            is_met,
            "a transaction hangs: readers of {topic:?} do not reach {ends:?}"
        );
        compare(&self.cluster, topic.name(), &ends)
    }
}

fn values(history: &History, topic: Topic) -> BTreeSet<Value> {
    let values = history.iter().filter_map(|(_, event)| match *event {
        Event::Read(_, (of, _), _, value) if of == topic => value,
        _ => None,
    });
    values.collect()
}
