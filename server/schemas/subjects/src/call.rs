//! A call of the API, and what all its routes have in common.

use std::sync::Arc;

use serde_json::Value;

use crate::budget::{Allowance, Budget, Effort};
use crate::cache::Cache;
use crate::compatibility::Level;
use crate::error::Result;
use crate::json;
use crate::parser::Parser;
use crate::query::Query;
use crate::routes::{Freshness, Kind, Route};
use crate::sent::LATEST;
use crate::state::{Link, Subjects};
use crate::topic::{Change, Record, highest_id_record};

/// An answer of this size is given at once, and however little memory is free.
pub(crate) const SMALL_ANSWER_BYTES: usize = 64 << 10;

/// What the decisions of one registry share besides its state.
pub struct Context {
    pub cluster_id: String,
    /// For subjects whose config names no level.
    pub default_level: Level,
    pub cache: Cache,
    /// How often the cluster's metadata has been rebuilt, as in a restore from a backup.
    pub rebuilds: u32,
    /// Varies how many ids are skipped after a rebuild, since the same backup may have been restored before.
    pub random: u32,
}

pub struct Call {
    pub(crate) route: Route,
    pub(crate) subject: Arc<str>,
    /// `None` is the latest one.
    pub(crate) version: Option<i32>,
    pub(crate) link: Option<Link>,
    pub(crate) query: Query,
    /// Parsed only for a decision, because many calls may wait, and parsed JSON can take a hundred times its text.
    pub(crate) body: Option<Vec<u8>>,
}

pub struct Decision {
    /// To be appended as one batch at the offset of the state, or else the call is decided again.
    pub records: Vec<Record>,
    pub body: String,
    /// The state once the records are replayed.
    pub after: Subjects,
    /// How much [`Subjects::bytes`] grows; 0 for deletes, which must work when memory is full.
    pub added_bytes: usize,
    /// The call asks for a schema to become the latest version, so even an answer without records is
    /// [`Freshness::Current`].
    pub needs_current_state: bool,
}

/// One attempt to decide a call.
pub(crate) struct Request<'a> {
    pub call: &'a Call,
    pub context: &'a Context,
    pub subjects: &'a Subjects,
    /// Without its nulls.
    pub body: Value,
    /// The members of the body that were null.
    pub null_keys: Vec<String>,
    pub parser: Parser<'a>,
    pub records: Vec<Record>,
}

impl Call {
    pub fn is_change(&self) -> bool {
        matches!(
            self.route.kind,
            Kind::Register | Kind::Update | Kind::Delete
        )
    }

    /// Empty if the path names none.
    pub fn subject(&self) -> &Arc<str> {
        &self.subject
    }

    /// How far the answer on `subjects` can be trusted if that state is old.
    pub fn freshness(&self, subjects: &Subjects) -> Freshness {
        match self.route.kind {
            Kind::Constant => Freshness::Timeless,
            Kind::ById if self.query.fetch_max_id => Freshness::Changing,
            Kind::ById if self.target(subjects).is_ok() => Freshness::Timeless,
            Kind::ByVersion if self.version.is_some() => Freshness::UntilDeleted,
            Kind::ById | Kind::LookUp | Kind::Register => Freshness::UntilDeleted,
            Kind::ByVersion | Kind::Read => Freshness::Changing,
            Kind::Check | Kind::Update | Kind::Delete => Freshness::Current,
        }
    }

    /// The answer, if it takes so little time that any thread may build it.
    pub fn answer_at_once(&self, subjects: &Subjects, context: &Context) -> Option<String> {
        let is_quick = match self.route.kind {
            Kind::Constant => true,
            Kind::ById | Kind::ByVersion => {
                let content = &self.target(subjects).ok()?.content;
                content.schema.len() <= SMALL_ANSWER_BYTES && self.text_format(content).is_none()
            }
            _ => false,
        };
        if !is_quick {
            return None;
        }
        let budget = Budget::new(Allowance::new(Effort::Light, 0), 0);
        (self.route.run)(&mut self.request(subjects, context, budget)).ok()
    }

    pub fn decide(
        &self,
        subjects: &Subjects,
        context: &Context,
        allowance: Allowance,
    ) -> Result<Decision> {
        let budget = Budget::new(allowance, subjects.get(&self.subject).versions.size());
        let mut request = self.request(subjects, context, budget);
        request.read_body()?;
        let body = (self.route.run)(&mut request)?;
        let mut records = request.records;
        let after = state_after(subjects, &mut records)?;
        let added_bytes = match self.route.kind {
            Kind::Delete => 0,
            _ => after.bytes.saturating_sub(subjects.bytes),
        };
        Ok(Decision {
            records,
            body,
            after,
            added_bytes,
            needs_current_state: matches!(self.route.kind, Kind::Register)
                && json::field(&request.body, "version")? == Some(LATEST),
        })
    }

    fn request<'a>(
        &'a self,
        subjects: &'a Subjects,
        context: &'a Context,
        budget: Budget,
    ) -> Request<'a> {
        Request {
            call: self,
            context,
            subjects,
            body: Value::Null,
            null_keys: Vec::new(),
            parser: Parser {
                subjects,
                cache: &context.cache,
                budget,
            },
            records: Vec::new(),
        }
    }
}

impl Request<'_> {
    fn read_body(&mut self) -> Result<()> {
        /// A schema is one value, and a reference is four.
        const MAX_VALUES: usize = 20_000;

        let Some(text) = &self.call.body else {
            return Ok(());
        };
        self.parser.budget.scan(text.len())?;
        let values = json::count_values_up_to(text, MAX_VALUES)?;
        self.parser.budget.read_body(text.len(), values)?;
        let members = json::parse_members(text)?;
        let nulls = members.iter().filter(|(_, value)| value.is_null());
        self.null_keys = nulls.map(|(key, _)| key.clone()).collect();
        self.body = json::without_nulls(members.into());
        Ok(())
    }
}

/// Replays `records`. Compaction forgets an id that no version has, so this adds a record that saves the highest one
/// before they remove it.
fn state_after(subjects: &Subjects, records: &mut Vec<Record>) -> Result<Subjects> {
    let mut after = subjects.clone();
    for (key, value) in &*records {
        after.apply(Change::read(key, value.as_deref().unwrap_or_default())?);
    }
    let id = after.highest_id;
    if !records.is_empty() && id > after.saved_id && after.owner(id).is_none() {
        records.insert(0, highest_id_record(id, after.rebuilds));
        after.saved_id = id;
    }
    Ok(after)
}
