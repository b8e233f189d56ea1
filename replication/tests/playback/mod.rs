//! Runs the text of a script in the model, and checks the invariants after every event.

use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::invariants::Invariants;
use crate::model::macros::Line;
use crate::model::rules::Rule;
use crate::model::setup::Setup;
use crate::model::world::World;

/// What an effect is indented by.
const INDENT: &str = "    ";

/// A script that has run to its end, or to its first failure.
#[derive(Default)]
pub(crate) struct Playback {
    setup: Setup,
    /// `None` before the first event.
    pub(crate) world: Option<World>,
    pub(crate) invariants: Invariants,
    /// The script with the effects that its events really have.
    pub(crate) transcript: String,
    /// The number of the line that failed, and why it did.
    pub(crate) failure: Option<(usize, String)>,
}

impl Playback {
    pub(crate) fn of(script: &str, off: Option<Rule>) -> Self {
        let mut playback = Self::default();
        let lines = (1..).zip(script.lines());
        for (number, line) in lines.filter(|(_, line)| !line.starts_with(INDENT)) {
            if let Err(wrong) = catching_panics(|| playback.play(line, off)) {
                playback.failure = Some((number, wrong));
                break;
            }
        }
        playback
    }

    /// Turns a failure into an error.
    pub(crate) fn finish(self) -> Result<Self, String> {
        match &self.failure {
            Some((number, wrong)) => Err(format!("line {number}: {wrong}")),
            None => Ok(self),
        }
    }

    fn play(&mut self, line: &str, off: Option<Rule>) -> Result<(), String> {
        self.transcript.extend([line, "\n"]);
        if line.is_empty() || line.starts_with('#') {
            return Ok(());
        }
        if let Some(settings) = line.strip_prefix("cluster") {
            return self.setup.read(settings);
        }
        if let Some(log) = line.strip_prefix("log ") {
            return self.setup.read_log(log);
        }
        let world = self
            .world
            .get_or_insert_with(|| World::new(self.setup.clone(), off));
        // Before the first event, this takes note of how the cluster begins.
        self.invariants.check_changes(world)?;
        for effect in world.perform(&Line::parse(line)?) {
            self.transcript.extend([INDENT, &effect, "\n"]);
        }
        self.invariants.check(world)
    }
}

/// Reports a failed assertion of the product like a broken invariant.
pub(crate) fn catching_panics<T>(act: impl FnOnce() -> Result<T, String>) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(act)).unwrap_or_else(|panic| {
        let formatted = panic.downcast_ref::<String>().map(String::as_str);
        let message = formatted.or_else(|| panic.downcast_ref::<&str>().copied());
        Err(format!("panic: {}", message.unwrap_or("no message")))
    })
}
