//! A record's JSON as it suits a later version of its schema.
//!
//! JSON does not say which type it had, nor which number a Protobuf field had. So an unknown field counts as removed
//! only if its object lacks none of the schema's fields. Otherwise it may have been renamed, or belong to another type.

use std::collections::BTreeSet;

use crate::Excerpt;
use crate::json::Json;

const MAX_LOSSES: usize = 100;

#[derive(Debug, Default)]
pub struct Adapted {
    pub json: String,
    /// Each field that was left out and each symbol that was replaced, in words.
    pub losses: BTreeSet<String>,
}

impl Adapted {
    /// `path` has a dot before each field's name.
    pub(crate) fn lose(&mut self, path: &str, how: &str) {
        if self.losses.len() < MAX_LOSSES {
            let path = Excerpt::from(path.trim_start_matches('.'));
            self.losses.insert(format!("the field `{path}` {how}"));
        }
    }

    pub(crate) fn leave_out(&mut self, path: &str) {
        self.lose(path, "is left out, because the schema no longer has it");
    }

    /// `None` if nothing has changed.
    pub(crate) fn finish(mut self, before: &Json, after: &Json) -> Option<Self> {
        self.json = after.to_string();
        (before != after).then_some(self)
    }
}
