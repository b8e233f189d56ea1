//! Share consumers of partition 0 that behave as the Java client's: they accept all records in their next fetch.

use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use compat_tests::faults::share::begin_at_start;
use compat_tests::process::poll;
use compat_tests::raw::{Acknowledgement, Connection, ShareMember, ShareSession};

use super::coordinator;
use super::samples::Samples;
use super::topic::Topic;
use super::window::Window;

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
const PATIENCE: Duration = Duration::from_secs(120);

/// Has two connections.
pub(crate) struct ShareConsumer {
    member: ShareMember,
    coordinator: Connection,
    heartbeat_due: Instant,
    session: ShareSession,
    leader: Connection,
    /// For the records of the last fetch.
    pending: Vec<Acknowledgement>,
}

/// A new group that begins at offset 0. Its first member has fetched once, so that the leader has loaded the state.
pub(crate) fn form_group(topic: &Topic, members: usize) -> Result<Vec<ShareConsumer>> {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    let group = format!("share-{}", NEXT.fetch_add(1, Ordering::Relaxed));
    let connect = || coordinator::connect(topic.leaders[0], coordinator::GROUP, &group);
    until_success(|| begin_at_start(&mut connect()?, &group, &topic.name))?;
    let mut consumers = Vec::new();
    for number in 0..members {
        let id = format!("member-{number}");
        let mut consumer = ShareConsumer {
            member: ShareMember::new(&group, &id, &[&topic.name]),
            coordinator: connect()?,
            heartbeat_due: Instant::now(),
            session: ShareSession::new(&group, &id),
            leader: topic.connect(0)?,
            pending: Vec::new(),
        };
        consumer.heartbeat()?;
        consumers.push(consumer);
    }
    for consumer in &mut consumers {
        until_success(|| {
            consumer.heartbeat()?;
            ensure!(!consumer.member.assigned.is_empty(), "no assignment");
            Ok(())
        })?;
    }
    until_success(|| {
        consumers[0].poll()?;
        ensure!(!consumers[0].pending.is_empty(), "no records");
        Ok(())
    })?;
    Ok(consumers)
}

fn until_success(mut attempt: impl FnMut() -> Result<()>) -> Result<()> {
    poll(PATIENCE, || attempt().ok()).map_or_else(attempt, Ok)
}

impl ShareConsumer {
    fn heartbeat(&mut self) -> Result<()> {
        let reply = self.member.heartbeat(&mut self.coordinator)?;
        ensure!(reply.error_code == 0, "{reply:?}");
        self.heartbeat_due = Instant::now() + HEARTBEAT_INTERVAL;
        Ok(())
    }

    /// Gives the number of records whose acceptance the answer confirms.
    fn poll(&mut self) -> Result<i64> {
        if Instant::now() >= self.heartbeat_due {
            self.heartbeat()?;
        }
        let partition = *self.member.assigned.first().context("no assignment")?;
        let accepted = std::mem::take(&mut self.pending);
        let added = if self.session.epoch == 0 {
            &[partition][..]
        } else {
            &[]
        };
        let reply = self.session.fetch(&mut self.leader, added, &accepted)?;
        ensure!(reply.error_code == 0, "{reply:?}");
        for data in reply.responses.iter().flat_map(|topic| &topic.partitions) {
            let errors = [data.error_code, data.acknowledge_error_code];
            ensure!(errors == [0, 0], "a share fetch has the errors {errors:?}");
            self.pending
                .extend(data.acquired_records.iter().map(|range| {
                    let (first, last) = (range.first_offset, range.last_offset);
                    Acknowledgement::new(partition, first, last, Acknowledgement::ACCEPT)
                }));
        }
        Ok(accepted.iter().map(|it| it.last - it.first + 1).sum())
    }

    /// Polls until the window ends or the group has got through `backlog` records. Adds to `accepted` what is
    /// confirmed inside the window.
    pub(crate) fn drain(
        &mut self,
        window: &Window,
        accepted: &AtomicI64,
        backlog: i64,
    ) -> Result<Samples> {
        let mut samples = Samples::default();
        loop {
            let asked = Instant::now();
            let confirmed = self.poll()?;
            if window.is_over_at(Instant::now()) {
                return Ok(samples);
            }
            samples.latencies.push(asked.elapsed());
            accepted.fetch_add(confirmed, Ordering::Relaxed);
            // The next fetch would wait for more records, and its confirmation with it.
            if self.pending.last().is_some_and(|it| it.last + 1 >= backlog) {
                return Ok(samples);
            }
        }
    }

    /// Times each record of a [paced](super::paced) producer, from when it was due to its delivery, however late.
    /// The consumer that gets the producer's last record, which is due after the window, sets `is_done`.
    pub(crate) fn follow(
        &mut self,
        window: &Window,
        rate: u32,
        is_done: &AtomicBool,
    ) -> Result<Samples> {
        let mut samples = Samples::default();
        let interval = Duration::from_secs(1) / rate;
        let mut delivered = Instant::now();
        while !is_done.load(Ordering::Relaxed) {
            self.poll()?;
            let now = Instant::now();
            for offset in self.pending.iter().flat_map(|it| it.first..=it.last) {
                // Offset 0 was written before the window.
                let due = window.started + interval * u32::try_from(offset - 1)?;
                if window.contains(due) {
                    samples.latencies.push(now - due);
                }
                is_done.fetch_or(window.is_over_at(due), Ordering::Relaxed);
                delivered = now;
            }
            ensure!(
                !window.is_over_at(now) || now - delivered < PATIENCE,
                "the last record does not come"
            );
        }
        Ok(samples)
    }

    /// Closes the session and leaves the group.
    pub(crate) fn close(mut self) -> Result<()> {
        if self.session.epoch > 0 {
            self.session.epoch = -1;
            let (reply, _) = self.session.acknowledge(&mut self.leader, &self.pending)?;
            ensure!(reply.error_code == 0, "{reply:?}");
        }
        self.member.epoch = -1;
        self.heartbeat()
    }
}
