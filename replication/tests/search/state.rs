//! A state of the search: the cluster, and what the invariants remember of its past.

use std::rc::Rc;

use crate::event::Event;
use crate::invariants::Invariants;
use crate::model::world::World;
use crate::playback::catching_panics;
use crate::scope::Scope;

/// The events that have led from the start of a scope to a state, last first. States share their common past.
#[derive(Clone, Default)]
pub(crate) struct Trace(Option<Rc<(Event, Trace)>>);

impl Trace {
    pub(crate) fn events(&self) -> Vec<&Event> {
        let links = std::iter::successors(self.0.as_deref(), |(_, before)| before.0.as_deref());
        let mut events: Vec<_> = links.map(|(event, _)| event).collect();
        events.reverse();
        events
    }
}

/// What is wrong, and how it came about.
pub(crate) struct Violation {
    pub(crate) wrong: String,
    pub(crate) trace: Trace,
}

#[derive(Clone)]
pub(crate) struct State {
    pub(crate) world: World,
    pub(crate) invariants: Invariants,
    pub(crate) trace: Trace,
}

impl State {
    pub(crate) fn new(world: World, invariants: Invariants) -> Self {
        Self {
            world,
            invariants,
            trace: Trace::default(),
        }
    }

    /// The state at the end of `trace`.
    pub(crate) fn replay(scope: &Scope, trace: &Trace) -> Result<Self, Violation> {
        let mut state = scope.start.clone();
        for event in trace.events() {
            state.perform(event)?;
        }
        Ok(state)
    }

    /// The state after `event`, once the brokers that are not slow have received the metadata.
    pub(crate) fn after(&self, event: &Event, scope: &Scope) -> Result<Self, Violation> {
        let mut next = self.clone();
        next.perform(event)?;
        for id in &self.world.setup.brokers {
            let broker = &next.world.brokers[id];
            if broker.metadata_position < next.world.metadata.len()
                && !scope.slow.contains(id)
                && broker.awake().is_some_and(|run| run.epoch.is_some())
            {
                next.perform(&Event::of(&format!("metadata {id}")))?;
            }
        }
        Ok(next)
    }

    fn perform(&mut self, event: &Event) -> Result<(), Violation> {
        self.trace = Trace(Some(Rc::new((event.clone(), self.trace.clone()))));
        let performed = catching_panics(|| {
            for (_, line) in event.0.iter() {
                self.world.perform(line);
                self.invariants.check_changes(&self.world)?;
            }
            Ok(())
        });
        performed.map_err(|wrong| self.violation(wrong))
    }

    pub(crate) fn check(&mut self) -> Result<(), Violation> {
        self.invariants
            .check(&self.world)
            .map_err(|wrong| self.violation(wrong))
    }

    pub(crate) fn violation(&self, wrong: String) -> Violation {
        Violation {
            wrong,
            trace: self.trace.clone(),
        }
    }
}
