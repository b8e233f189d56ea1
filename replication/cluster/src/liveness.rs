//! Which brokers are alive, as the active controller sees it: when each last sent a heartbeat, how
//! far it has applied the metadata, and whether its connection has closed. None of this is in the
//! metadata log; a new controller starts afresh.
//!
//! A session ends, and its broker is fenced, at the first of these:
//!
//! | evidence | with a session timeout of 9 s |
//! |---|---|
//! | no heartbeat, as in Kafka | after 9 s |
//! | the heartbeat connection has closed | after a quarter of the timeout, 2.25 s |
//! | the connection has closed, and nothing listens at the broker's address | at once |
//!
//! A broker that comes back after one of the two early verdicts has shown that they are wrong for
//! it, and gets the full timeout from then on. Fencing a live broker costs an election, but no
//! committed record.
//!
//! Times are arguments, in milliseconds of a clock that never goes back.

use std::collections::{BTreeMap, BTreeSet};

use highwater_types::{BrokerEpoch, BrokerId, DiskState};

use super::disks::DiskReport;
use super::image::ClusterImage;

/// How long brokers may be silent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LivenessConfig {
    /// `broker.session.timeout.ms`: a broker that is silent for longer is fenced.
    pub session_timeout_ms: i64,
    /// A broker whose heartbeat connection ended and that does not come back within this is fenced early; `None` to
    /// wait for the session to end.
    pub disconnect_grace_ms: Option<i64>,
    /// A broker that is silent for longer is passed over in elections.
    pub silence_ms: i64,
}

impl LivenessConfig {
    /// A configuration with Kafka's session time-out. A live broker whose connection broke has time for its next
    /// heartbeat (2 of 9 seconds by default) before it is given up for dead.
    pub fn new(session_timeout_ms: i64) -> Self {
        Self {
            session_timeout_ms,
            disconnect_grace_ms: Some(session_timeout_ms / 4),
            silence_ms: session_timeout_ms / 2,
        }
    }

    /// The same for brokers whose heartbeats come each `interval_ms`, which may be more than half a session.
    pub fn with_heartbeats(mut self, interval_ms: i64) -> Self {
        self.silence_ms = self.silence_ms.max(interval_ms + interval_ms / 4);
        self
    }

    /// How often the controller checks for expired sessions.
    pub fn check_interval_ms(&self) -> i64 {
        (self.session_timeout_ms / 8).max(1)
    }
}

/// What this controller knows about one run of a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Session {
    epoch: BrokerEpoch,
    last_contact_ms: i64,
    /// The broker has not contacted this controller yet: it was unfenced when the controller became
    /// active.
    is_inherited: bool,
    /// When the connection of its last heartbeat closed, if no heartbeat has come since.
    disconnected_at_ms: Option<i64>,
    /// Since that disconnection, nothing listens at the broker's address: its process has ended.
    is_process_gone: bool,
    /// The broker has come back after a closed connection had ended its session, so only the
    /// session timeout applies to it.
    survives_disconnects: bool,
    /// The last metadata offset that it has reported as applied, -1 before the first heartbeat.
    metadata_offset: i64,
    /// Since when its heartbeats have reported that same offset, although the metadata log is
    /// longer.
    behind_since_ms: Option<i64>,
    /// Offset at which its leaderships have moved, once it is in controlled shutdown.
    controlled_shutdown_offset: Option<i64>,
    /// What its last heartbeat said about its disks, and since when their room has been the same.
    disks: Option<(DiskReport, i64)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerLiveness {
    config: LivenessConfig,
    sessions: BTreeMap<BrokerId, Session>,
    /// The nodes that the quorum last reported as gone.
    gone_controllers: BTreeSet<i32>,
    /// Brokers that were fenced when this controller became active, and have not contacted it
    /// since. One that is still opening its logs looks like a dead one until its next heartbeat.
    unheard: BTreeSet<BrokerId>,
    active_since_ms: i64,
    /// The time by which elections judge silence.
    now_ms: i64,
}

impl BrokerLiveness {
    /// The state of a controller that has just become active. It has heard no heartbeat yet, so
    /// every unfenced broker gets a full session.
    pub fn new(config: LivenessConfig, image: &ClusterImage, now_ms: i64) -> Self {
        let fenced = image.brokers().values().filter(|broker| broker.fenced);
        let mut liveness = Self {
            config,
            sessions: BTreeMap::new(),
            gone_controllers: BTreeSet::new(),
            unheard: fenced.map(|broker| broker.id).collect(),
            active_since_ms: now_ms,
            now_ms,
        };
        for broker in image.brokers().values().filter(|broker| !broker.fenced) {
            liveness.begin_session(broker.id, broker.epoch, now_ms);
        }
        for session in liveness.sessions.values_mut() {
            session.is_inherited = true;
        }
        liveness
    }

    pub fn config(&self) -> &LivenessConfig {
        &self.config
    }

    pub fn set_config(&mut self, config: LivenessConfig) {
        self.config = config;
    }

    /// Notes the time for the elections that follow.
    pub fn on_time(&mut self, now_ms: i64) {
        self.now_ms = now_ms;
    }

    /// Starts or renews the session of a broker that has registered with `epoch`. It replaces the
    /// session of an earlier epoch, never that of a later one.
    pub fn on_registered(&mut self, id: BrokerId, epoch: BrokerEpoch, now_ms: i64) {
        match self.sessions.get_mut(&id) {
            Some(session) if session.epoch > epoch => {}
            Some(session) if session.epoch == epoch => {
                session.last_contact_ms = now_ms;
                session.is_inherited = false;
            }
            _ => self.begin_session(id, epoch, now_ms),
        }
    }

    /// Renews a broker's session, and notes how far it has applied the metadata. A heartbeat with
    /// another broker epoch than the registered one is ignored.
    pub fn on_heartbeat(
        &mut self,
        image: &ClusterImage,
        id: BrokerId,
        epoch: BrokerEpoch,
        metadata_offset: i64,
        now_ms: i64,
    ) {
        if image.broker(id).is_none_or(|broker| broker.epoch != epoch) {
            return;
        }
        self.on_registered(id, epoch, now_ms);
        let grace_ms = self.config.disconnect_grace_ms;
        if let Some(session) = self.session_mut(id, epoch) {
            let is_late =
                |since: i64| grace_ms.is_some_and(|grace| now_ms.saturating_sub(since) > grace);
            let disconnected = session.disconnected_at_ms.take();
            let was_gone = std::mem::take(&mut session.is_process_gone);
            session.survives_disconnects |= was_gone || disconnected.is_some_and(is_late);
            session.last_contact_ms = session.last_contact_ms.max(now_ms);
            let stands_still =
                metadata_offset == session.metadata_offset && metadata_offset < image.offset();
            session.behind_since_ms =
                stands_still.then(|| session.behind_since_ms.unwrap_or(now_ms));
            session.metadata_offset = metadata_offset;
        }
    }

    /// Notes the states of a broker's log directories, by its latest heartbeat.
    pub fn on_disks(&mut self, id: BrokerId, epoch: BrokerEpoch, now: DiskReport, now_ms: i64) {
        if let Some(session) = self.session_mut(id, epoch) {
            let same = (session.disks.take()).filter(|(known, _)| known.has_same_room(&now));
            session.disks = Some((now, same.map_or(now_ms, |(_, since_ms)| since_ms)));
        }
    }

    /// The states of a broker's log directories, and since when their room has been the same.
    pub(super) fn disks(&self, id: BrokerId, epoch: BrokerEpoch) -> Option<(&DiskReport, i64)> {
        let (disks, since_ms) = self.session(id, epoch)?.disks.as_ref()?;
        Some((disks, *since_ms))
    }

    /// The worst of the log directories that brokers with a live session have reported, in each respect.
    pub fn worst_disk(&self, now_ms: i64) -> DiskState {
        let live = self
            .sessions
            .values()
            .filter(|session| !self.has_expired(session, now_ms));
        let reported = live.flat_map(|session| &session.disks);
        let each = reported.map(|(disks, _)| disks.worst());
        each.reduce(DiskState::worse).unwrap_or_default()
    }

    /// When a broker last made contact.
    pub(super) fn last_contact_ms(&self, id: BrokerId, epoch: BrokerEpoch) -> Option<i64> {
        Some(self.session(id, epoch)?.last_contact_ms)
    }

    /// Notes that the connection of a broker's heartbeats has closed, which starts its grace
    /// period.
    pub fn on_disconnected(&mut self, id: BrokerId, epoch: BrokerEpoch, now_ms: i64) {
        if let Some(session) = self.session_mut(id, epoch) {
            session.disconnected_at_ms.get_or_insert(now_ms);
        }
    }

    /// Counts the brokers on the nodes in `gone`, whose controllers refuse connections, as
    /// disconnected. A node counts only when it newly appears in `gone`, because the quorum may
    /// still report it after the restarted broker has registered.
    pub fn on_controllers_gone(&mut self, image: &ClusterImage, gone: &BTreeSet<i32>, now_ms: i64) {
        let known = std::mem::replace(&mut self.gone_controllers, gone.clone());
        for id in gone.difference(&known) {
            if let Some(broker) = image.broker(BrokerId(*id)) {
                self.on_disconnected(broker.id, broker.epoch, now_ms);
            }
        }
    }

    /// The unfenced brokers whose heartbeat connection has closed and that have been silent since.
    /// The caller probes their addresses, and reports dead ones to
    /// [`on_process_gone`](Self::on_process_gone). Brokers that came back after an earlier
    /// disconnection are left out.
    pub fn suspects(&self, image: &ClusterImage) -> Vec<(BrokerId, BrokerEpoch)> {
        let is_suspect = |session: &Session| {
            let is_judged = session.survives_disconnects || session.is_process_gone;
            session.disconnected_at_ms.is_some() && !is_judged
        };
        let sessions = self.sessions.iter();
        sessions
            .filter(|(id, session)| {
                let broker = image.broker(**id);
                let is_in_service = broker.is_some_and(|b| b.epoch == session.epoch && !b.fenced);
                is_in_service && is_suspect(session)
            })
            .map(|(id, session)| (*id, session.epoch))
            .collect()
    }

    /// Notes that nothing listens at the address of a [suspect](Self::suspects). Its session ends
    /// without a grace period, unless a heartbeat has come meanwhile.
    pub fn on_process_gone(&mut self, id: BrokerId, epoch: BrokerEpoch) {
        if let Some(session) = self.session_mut(id, epoch) {
            session.is_process_gone = session.disconnected_at_ms.is_some();
        }
    }

    /// Ends the session of `epoch`, because a new process of the broker has proved that it is a
    /// restart of that run. If the run is still connected, the new process is a copy instead, and
    /// nothing changes.
    pub fn on_successor(&mut self, id: BrokerId, epoch: BrokerEpoch) {
        if let Some(session) = self.session_mut(id, epoch)
            && (session.is_inherited || session.disconnected_at_ms.is_some())
        {
            // Marks the run as silent for ever, so that it is fenced even if its successor is
            // refused.
            session.last_contact_ms = i64::MIN;
        }
    }

    /// Notes that the records up to `offset` have moved the leaderships of a broker in controlled
    /// shutdown. The first offset stays.
    pub fn on_controlled_shutdown(&mut self, id: BrokerId, epoch: BrokerEpoch, offset: i64) {
        if let Some(session) = self.session_mut(id, epoch) {
            session.controlled_shutdown_offset.get_or_insert(offset);
        }
    }

    /// Drops the session of a broker that was told to shut down or was unregistered, so that
    /// another process may take its id at once.
    pub fn on_session_end(&mut self, id: BrokerId, epoch: BrokerEpoch) {
        if self.session_mut(id, epoch).is_some() {
            self.sessions.remove(&id);
        }
    }

    /// Whether the broker has a session in this `epoch` that has not expired.
    pub fn has_live_session(&self, id: BrokerId, epoch: BrokerEpoch, now_ms: i64) -> bool {
        self.session(id, epoch)
            .is_some_and(|session| !self.has_expired(session, now_ms))
    }

    /// Until when a fenced broker may be alive without this new controller knowing: one session
    /// timeout after the controller became active. `None` once that has passed, or the broker has
    /// made contact.
    pub(super) fn unheard_until_ms(&self, id: BrokerId, now_ms: i64) -> Option<i64> {
        let timeout_ms = self.config.session_timeout_ms;
        let until_ms = self.active_since_ms.saturating_add(timeout_ms);
        (self.unheard.contains(&id) && now_ms < until_ms).then_some(until_ms)
    }

    /// An unfenced broker whose session has expired; of several, the one that has been silent
    /// longest. Fence it and then ask again, so that each fencing sees the ISRs that the one before
    /// has left.
    pub fn expired_broker(&mut self, image: &ClusterImage, now_ms: i64) -> Option<BrokerId> {
        let in_service = image.brokers().values().filter(|broker| !broker.fenced);
        for broker in in_service.clone() {
            if self.session_mut(broker.id, broker.epoch).is_none() {
                // An earlier controller unfenced it, in a record that was applied after `new`.
                self.on_registered(broker.id, broker.epoch, now_ms);
            }
        }
        in_service
            .filter_map(|broker| Some((self.sessions.get(&broker.id)?, broker)))
            .filter(|(session, broker)| {
                session.epoch == broker.epoch && self.has_expired(session, now_ms)
            })
            .min_by_key(|(session, _)| session.last_contact_ms)
            .map(|(_, broker)| broker.id)
    }

    /// The highest metadata offset that every active broker has applied; `i64::MAX` when none is
    /// active.
    pub(crate) fn lowest_active_offset(&self, image: &ClusterImage) -> i64 {
        let active = image.brokers().values().filter(|broker| broker.is_active());
        let offsets = active.map(|broker| match self.sessions.get(&broker.id) {
            Some(session) if session.epoch == broker.epoch => session.metadata_offset,
            _ => -1,
        });
        offsets.min().unwrap_or(i64::MAX)
    }

    /// The offset from which on this broker in controlled shutdown leads nothing, if it is known.
    pub fn controlled_shutdown_offset(&self, id: BrokerId, epoch: BrokerEpoch) -> Option<i64> {
        self.session(id, epoch)?.controlled_shutdown_offset
    }

    /// The metadata offset that a broker has last reported as applied; `None` before its first
    /// heartbeat.
    pub fn metadata_offset(&self, id: BrokerId, epoch: BrokerEpoch) -> Option<i64> {
        let session = self.session(id, epoch)?;
        (session.metadata_offset >= 0).then_some(session.metadata_offset)
    }

    /// Whether a broker has sent heartbeats for a whole session without applying any of the metadata that it lacks.
    pub(super) fn is_stalled(&self, id: BrokerId, epoch: BrokerEpoch) -> bool {
        self.session(id, epoch).is_some_and(|session| {
            let behind_ms = session
                .behind_since_ms
                .map(|since| session.last_contact_ms.saturating_sub(since));
            behind_ms > Some(self.config.session_timeout_ms)
        })
    }

    /// Whether a broker has missed heartbeats, and so may be about to be fenced.
    pub(super) fn is_silent(&self, id: BrokerId, epoch: BrokerEpoch) -> bool {
        self.session(id, epoch).is_some_and(|session| {
            self.now_ms.saturating_sub(session.last_contact_ms) > self.config.silence_ms
        })
    }

    /// Gives the broker a fresh session, in place of any earlier one.
    fn begin_session(&mut self, id: BrokerId, epoch: BrokerEpoch, now_ms: i64) {
        let session = Session {
            epoch,
            last_contact_ms: now_ms,
            is_inherited: false,
            disconnected_at_ms: None,
            is_process_gone: false,
            survives_disconnects: false,
            metadata_offset: -1,
            behind_since_ms: None,
            controlled_shutdown_offset: None,
            disks: None,
        };
        self.sessions.insert(id, session);
        self.unheard.remove(&id);
    }

    /// The broker's session, if it is of this `epoch`.
    fn session(&self, id: BrokerId, epoch: BrokerEpoch) -> Option<&Session> {
        self.sessions
            .get(&id)
            .filter(|session| session.epoch == epoch)
    }

    /// The broker's session, if it is of this `epoch`.
    fn session_mut(&mut self, id: BrokerId, epoch: BrokerEpoch) -> Option<&mut Session> {
        self.sessions
            .get_mut(&id)
            .filter(|session| session.epoch == epoch)
    }

    /// Whether `session` has ended: by silence, or earlier because its connection has closed.
    fn has_expired(&self, session: &Session, now_ms: i64) -> bool {
        let silent_ms = now_ms.saturating_sub(session.last_contact_ms);
        if silent_ms > self.config.session_timeout_ms {
            return true;
        }
        match (session.disconnected_at_ms, self.config.disconnect_grace_ms) {
            (Some(since), Some(grace)) if !session.survives_disconnects => {
                session.is_process_gone || now_ms.saturating_sub(since) > grace
            }
            _ => false,
        }
    }
}
