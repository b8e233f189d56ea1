//! Decides which states count as the same: those that differ only in names, notes or absolute time, or in metadata that
//! every broker has left behind. A fingerprint is not a hash, so different states never collide.
//!
//! The model's structs are taken apart without `..`, so that a new field cannot be left out unnoticed.

use std::fmt::Debug;
use std::rc::Rc;

use highwater_replication::cluster::ClusterImage;

use crate::event::Event;
use crate::model::broker::{Broker, Run};
use crate::model::controller::Controller;
use crate::model::world::World;
use crate::scope::Scope;
use crate::shape::{Name, Shape, Shapes};
use crate::state::{State, Violation};

pub(crate) type Fingerprint = Vec<u8>;

/// A state with its fingerprint.
pub(crate) struct Identified {
    pub(crate) state: State,
    pub(crate) fingerprint: Fingerprint,
    /// The shapes of the state's shared parts, by address. A successor with a part at that address has not changed it.
    parts: Vec<(*const (), Rc<Shape>)>,
}

impl Identified {
    pub(crate) fn new(state: State, predecessor: Option<&Self>, shapes: &mut Shapes) -> Self {
        let mut writer = Writer {
            shapes,
            known_parts: predecessor.map_or(&[], |before| &before.parts),
            now_ms: state.world.now_ms,
            names: Default::default(),
            parts: Vec::with_capacity(16),
            fingerprint: Vec::with_capacity(128),
        };
        writer.world(&state.world);
        writer.whole(&*state.invariants.account);
        Self {
            state,
            fingerprint: writer.fingerprint,
            parts: writer.parts,
        }
    }

    /// The state after `event`; `None` if that cannot happen, or changes nothing.
    pub(crate) fn successor(
        &self,
        event: &Event,
        scope: &Scope,
        shapes: &mut Shapes,
    ) -> Result<Option<Self>, Violation> {
        if !event.is_possible(&self.state.world) {
            return Ok(None);
        }
        let next = Self::new(self.state.after(event, scope)?, Some(self), shapes);
        Ok((next.fingerprint != self.fingerprint).then_some(next))
    }
}

struct Writer<'a> {
    shapes: &'a mut Shapes,
    known_parts: &'a [(*const (), Rc<Shape>)],
    now_ms: i64,
    /// The names of each kind, in the order of their first appearance.
    names: [Vec<i64>; Name::KINDS],
    parts: Vec<(*const (), Rc<Shape>)>,
    fingerprint: Fingerprint,
}

impl Writer<'_> {
    fn world(&mut self, world: &World) {
        let World {
            brokers,
            controllers,
            elected,
            term,
            metadata,
            network,
            history,
            may_lose,
            unclean_was_asked,
            // The same throughout a search.
            setup: _,
            off: _,
            // Absolute time, notes, and the source of new names.
            now_ms: _,
            notes: _,
            last_value: _,
        } = world;
        let mut oldest_in_use = metadata.len();
        for broker in brokers.values() {
            let offset = || metadata.image(broker.metadata_position).offset();
            self.part::<Broker>(broker, || describe(broker, offset()));
            if let Some(image) = broker.image() {
                self.whole::<ClusterImage>(image);
                oldest_in_use = oldest_in_use.min(broker.metadata_position);
            }
        }
        for controller in controllers {
            let Controller { id, image, active } = &**controller;
            self.part::<Controller>(controller, || format!("{id} {active:?}"));
            self.whole::<ClusterImage>(image);
        }
        for image in &metadata.images()[oldest_in_use..] {
            self.whole::<ClusterImage>(image);
        }
        self.whole(&**history);
        let (in_flight, cuts) = (&network.in_flight, &network.cuts);
        let rest = self.shapes.of(format!(
            "{elected} {term} {may_lose} {unclean_was_asked} {in_flight:?} {cuts:?}"
        ));
        self.shape(&rest);
    }

    fn whole<T: Debug>(&mut self, part: &T) {
        self.part(part, || format!("{part:?}"));
    }

    fn part<T>(&mut self, part: &T, text: impl FnOnce() -> String) {
        let address = std::ptr::from_ref(part).cast();
        let known = shape_at(address, self.known_parts).or_else(|| shape_at(address, &self.parts));
        let shape = known.unwrap_or_else(|| self.shapes.of(text()));
        self.shape(&shape);
        self.parts.push((address, shape));
    }

    fn shape(&mut self, shape: &Shape) {
        self.fingerprint
            .extend_from_slice(&shape.template.to_le_bytes());
        for (kind, name) in &shape.names {
            let names = &mut self.names[*kind as usize];
            let rank = names
                .iter()
                .position(|known| known == name)
                .unwrap_or_else(|| {
                    names.push(*name);
                    names.len() - 1
                });
            self.fingerprint
                .push(u8::try_from(rank).expect("a state has few names"));
        }
        // A leap outlasts every time limit, so all that matters of a time is whether one has followed it.
        for time_ms in &shape.times_ms {
            self.fingerprint.push(u8::from(*time_ms < self.now_ms));
        }
    }
}

fn shape_at(address: *const (), mut parts: &[(*const (), Rc<Shape>)]) -> Option<Rc<Shape>> {
    while let [(known, shape), rest @ ..] = parts {
        if *known == address {
            return Some(Rc::clone(shape));
        }
        parts = rest;
    }
    None
}

/// All of a broker but the contents of its image. `metadata_offset` stands for its position in the metadata log.
fn describe(broker: &Broker, metadata_offset: i64) -> String {
    let Broker {
        id,
        log,
        has_log,
        disk,
        syncing,
        clean_shutdown,
        min_isr,
        metadata_position: _,
        run,
        is_paused,
        restarts,
        unclean_registrations,
    } = broker;
    let machine = (id, log, has_log, clean_shutdown, min_isr, metadata_offset);
    let life = (disk, syncing, is_paused, restarts, unclean_registrations);
    let Some(Run {
        incarnation,
        previous_epoch,
        epoch,
        image,
        serves_clients,
        wants_shutdown,
        config,
        replica,
        follower,
        validated_epoch,
        fetch_connection,
        answered_ms,
        awaits_leader,
        question,
        is_blocked,
        proposal,
        alter,
        heartbeat,
        confirmations,
        parked,
        holds_parked,
    }) = run
    else {
        return format!("{machine:?}{life:?}");
    };
    let registration = (incarnation.as_u64_pair(), previous_epoch, epoch, heartbeat);
    let service = (image.is_some(), serves_clients, wants_shutdown, config);
    let leading = (
        replica,
        proposal,
        alter,
        confirmations,
        parked,
        holds_parked,
    );
    // An idle connection has no messages, and but for its last answer is as good as a new one.
    let answered_ms = fetch_connection.and(*answered_ms);
    let awaited = awaits_leader.then_some(fetch_connection);
    let following = (
        follower,
        validated_epoch,
        awaited,
        answered_ms,
        question,
        is_blocked,
    );
    format!("{machine:?}{life:?}{registration:?}{service:?}{leading:?}{following:?}")
}
