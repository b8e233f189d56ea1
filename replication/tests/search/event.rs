//! The steps of a search, and which of them a cluster takes by itself.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use highwater_storage::BrokerId;

use crate::model::broker::{Broker, Disk, Run};
use crate::model::macros::Line;
use crate::model::message::Node;
use crate::model::metadata::partition;
use crate::model::step::Step;
use crate::model::world::World;
use crate::scope::Scope;

/// What `time-out` stands for. Time passes only in such leaps, which outlast every time limit of the model.
pub(crate) const LEAP_MS: i64 = 60_000;

/// Lines of a script between which nothing else happens, each with its text.
#[derive(Clone)]
pub(crate) struct Event(pub(crate) Rc<[(String, Line)]>);

impl Event {
    /// Reads lines with `; ` between them.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if text.contains("advance") {
            return Err("in a search, time passes only with `time-out`".to_owned());
        }
        let text = text.replace("time-out", &format!("advance {LEAP_MS}"));
        let lines = text
            .split("; ")
            .map(|line| Ok((line.to_owned(), Line::parse(line)?)));
        lines.collect::<Result<_, _>>().map(Self)
    }

    /// The event for a text of the search's own, which is parsed only once.
    pub(crate) fn of(text: &str) -> Self {
        thread_local! {
            static PARSED: RefCell<BTreeMap<String, Event>> = RefCell::default();
        }
        PARSED.with_borrow_mut(|parsed| {
            parsed.get(text).cloned().unwrap_or_else(|| {
                let event = Self::parse(text).expect("lines of a script");
                parsed.insert(text.to_owned(), event.clone());
                event
            })
        })
    }

    /// The follower that makes a round trip to its leader in this event.
    pub(crate) fn fetcher(&self) -> Option<BrokerId> {
        self.0.iter().find_map(|(_, line)| match line {
            Line::Fetch(id, _) => Some(*id),
            _ => None,
        })
    }

    /// Whether the event can take place. A round trip needs a peer that answers at once; otherwise it would leave a late
    /// message behind that no budget bounds.
    pub(crate) fn is_possible(&self, world: &World) -> bool {
        let run = |id: &BrokerId| world.brokers[id].awake();
        self.0.iter().all(|(_, line)| match line {
            Line::Fetch(id, _) => run(id)
                .and_then(|follower| run(&follower.replica.leader()?))
                .is_some(),
            Line::Alter(_) | Line::Heartbeat(_) | Line::Do(_) => !is_committing(world),
            Line::Step(Step::Produce(id, _)) => world.brokers[id].leading().is_some(),
            _ => true,
        })
    }
}

/// Whether the elected controller has written an entry that is not committed yet.
pub(crate) fn is_committing(world: &World) -> bool {
    let active = world.controllers[world.elected - 1].active.as_ref();
    active.is_some_and(|active| active.uncommitted.is_some())
}

/// The loss of each message that is on its way.
pub(crate) fn losses(world: &World) -> impl Iterator<Item = Event> {
    world
        .network
        .busy()
        .map(|channel| Event::of(&format!("lose {channel}")))
}

/// What may happen next without a fault, while the brokers in `away` keep away from the controller.
pub(crate) fn ordinary(world: &World, scope: &Scope, away: &[BrokerId]) -> Vec<Event> {
    let mut offers = Offers {
        world,
        is_leaderless: partition(world.metadata.latest()).leader.is_none(),
        events: Vec::new(),
    };
    offers.of_network();
    for (id, broker) in &world.brokers {
        if let Some(run) = broker.awake() {
            offers.of_replica(*id, run);
            if scope.slow.contains(id) {
                offers.of_metadata(broker, run);
            }
        }
        if broker.disk != Disk::Roomy {
            offers.add(&format!("free-disk {id}"));
        }
        if broker.has_to_sync() {
            offers.add(&format!("sync {id}"));
        }
        if scope.dead.contains(id) {
            offers.of_session(broker, true);
        } else if !scope.gone.contains(id) {
            offers.of_session(broker, away.contains(id));
        }
    }
    offers.of_controller();
    offers.of_slow_disks(|id| {
        !away.contains(id) && !scope.gone.contains(id) && !scope.dead.contains(id)
    });
    offers.events
}

struct Offers<'a> {
    world: &'a World,
    is_leaderless: bool,
    events: Vec<Event>,
}

impl Offers<'_> {
    fn add(&mut self, text: &str) {
        self.events.push(Event::of(text));
    }

    fn of_network(&mut self) {
        for channel in self.world.network.busy() {
            // A sole controller does nothing else until it has committed, so a late commit equals a late request.
            if channel.to == Node::Controller(1) && self.world.controllers.len() == 1 {
                self.add(&format!("deliver {channel}; commit C1"));
            } else {
                self.add(&format!("deliver {channel}"));
            }
        }
    }

    fn of_controller(&mut self) {
        if is_committing(self.world) {
            self.add(&format!("commit C{}", self.world.elected));
        } else if self.is_leaderless {
            self.add("unclean-check");
            self.add("recover");
        }
    }

    /// While a member of the ISR is slow, the brokers that `are_heard` report their disks, and the controller compares them.
    fn of_slow_disks(&mut self, are_heard: impl Fn(&BrokerId) -> bool) {
        let world = self.world;
        let isr = &partition(world.metadata.latest()).isr;
        if isr.iter().any(|id| world.brokers[id].syncing.is_slow) {
            let heard = isr.iter().filter(|id| are_heard(id));
            let heartbeats = heard.map(|id| format!("heartbeat {id}; "));
            self.add(&(String::from_iter(heartbeats) + "disk-check"));
        }
    }

    fn of_replica(&mut self, id: BrokerId, run: &Run) {
        if run.awaits_leader {
            self.add(&format!("give-up {id} fetch"));
        } else if run.follower.is_some() {
            self.add(&format!("fetch {id}"));
        }
        if run.alter.is_some() {
            self.add(&format!("give-up {id} alter"));
        } else if run.proposal.is_some() {
            self.add(&format!("alter {id}"));
        }
        if run.replica.as_leader().is_some() {
            self.add(&format!("lag-check {id}"));
        }
    }

    /// A broker may apply any number of entries as one image. A new run begins with all of them.
    fn of_metadata(&mut self, broker: &Broker, run: &Run) {
        let id = broker.id;
        let missing = self.world.metadata.len() - broker.metadata_position;
        if run.epoch.is_some() && (missing > 0 || run.image.is_none() || is_committing(self.world))
        {
            self.add(&format!("metadata {id}"));
        }
        if run.image.is_some() {
            for count in 1..missing {
                self.add(&format!("metadata {id} {count}"));
            }
        }
    }

    /// The controller notices a dead process, a new one starts, and it sends the heartbeats that do more than renew its
    /// session.
    fn of_session(&mut self, broker: &Broker, is_away: bool) {
        let (world, id) = (self.world, broker.id);
        let registrations = world.metadata.latest().brokers();
        let registration = &registrations[&id];
        let incarnation = broker.run.as_ref().map(|run| run.incarnation);
        if incarnation != Some(registration.incarnation_id)
            && (!registration.fenced || world.has_session(id))
        {
            self.add(&format!("fence {id}"));
        }
        if is_away {
            return;
        }
        let Some(run) = &broker.run else {
            if !world.has_session(id) {
                self.add(&format!("start {id}; heartbeat {id}"));
            }
            return;
        };
        let mut all = registrations.values();
        if run.heartbeat.is_some() {
            self.add(&format!("give-up {id} heartbeat"));
        } else if registration.fenced
            || !run.serves_clients
            || run.wants_shutdown
            || (self.is_leaderless && world.setup.reports)
            || all.any(|other| other.in_controlled_shutdown && !other.fenced)
        {
            self.add(&format!("heartbeat {id}"));
        }
    }
}
