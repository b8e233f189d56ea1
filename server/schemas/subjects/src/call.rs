//! A call of the API, and what all its routes have in common.

use crate::error::*;
use crate::json;
use crate::parser::Parser;
use crate::routes::Route;
use crate::state::{Link, Subjects};
use crate::topic::{Change, HIGHEST_ID_KEY, Record};

/// An answer of this size is given at once, and however little memory is free.
pub(crate) const SMALL_ANSWER_BYTES: usize = 64 << 10;
/// Parameters that are refused, unless they are `false`.
const LEFT_OUT: [&str; 3] = ["fetchMaxId", "findTags", "ruleType"];

pub struct Call {
    pub(crate) route: Route,
    pub(crate) subject: std::sync::Arc<str>,
    /// `None` is the latest one.
    pub(crate) version: Option<i32>,
    pub(crate) link: Option<Link>,
    pub(crate) query: Vec<String>,
    /// Parsed only for a decision, because many calls may wait, and parsed JSON can take a hundred times its text.
    pub(crate) body: Option<Vec<u8>>,
}

#[non_exhaustive]
pub struct Decision {
    /// To be appended as one batch at the offset of the state, or else the call is decided again.
    pub records: Vec<Record>,
    pub body: String,
    /// The state once the records are replayed.
    pub after: Subjects,
    /// How much [`Subjects::bytes`] grows; 0 for deletes, which must work when memory is full.
    pub added_bytes: usize,
}

/// One attempt to decide a call.
pub(crate) struct Request<'a> {
    pub call: &'a Call,
    pub body: &'a serde_json::Value,
    pub subjects: &'a Subjects,
    pub parser: Parser<'a>,
    pub records: Vec<Record>,
}

impl Call {
    pub fn is_change(&self) -> bool {
        matches!(self.route, Route::Write(_) | Route::Delete(_))
    }

    /// The answer, if it is cheap and `subjects` need not be current for it.
    pub fn answer_from_memory(&self, subjects: &Subjects) -> Option<String> {
        let is_cheap = matches!(self.route, Route::Constant(_))
            || (self.known_length(subjects)? <= SMALL_ANSWER_BYTES && self.get("format").is_none());
        is_cheap.then(|| Some(self.decide(subjects, 0).ok()?.body))?
    }

    /// Whether it reads a known id or guid, so that `subjects` need not be current for `decide`.
    pub fn is_known_id(&self, subjects: &Subjects) -> bool {
        self.known_length(subjects).is_some()
    }

    fn known_length(&self, subjects: &Subjects) -> Option<usize> {
        let version = subjects.linked(self.link.clone()?).next()?;
        matches!(self.route, Route::ById(_)).then_some(version.content.schema.len())
    }

    /// `max_bytes` is the memory that is free for parsed schemas and the answer.
    pub fn decide(&self, subjects: &Subjects, max_bytes: usize) -> Result<Decision> {
        let is_asked = |key: &&str| !"false".eq_ignore_ascii_case(self.get(key).unwrap_or("false"));
        if let Some(key) = LEFT_OUT.into_iter().find(is_asked) {
            refuse!(UNPROCESSABLE, "Highwater does not support '{key}'");
        }
        let sent = self.body.as_deref().map(json::parse).transpose()?;
        let mut request = Request {
            call: self,
            body: &sent.unwrap_or_default(),
            subjects,
            parser: Parser::new(subjects, &self.subject, max_bytes),
            records: Vec::new(),
        };
        let (body, grows) = match self.route {
            Route::Constant(body) => (body.to_owned(), false),
            Route::ById(run) | Route::Read(run) | Route::Delete(run) => (run(&mut request)?, false),
            Route::Write(run) => (run(&mut request)?, true),
        };
        let mut records = request.records;
        let mut after = subjects.clone();
        for (key, value) in &records {
            after.apply(Change::read(key, value.as_deref().unwrap_or_default())?);
        }
        // Compaction forgets an id that no version has, so the highest one is saved first.
        let id = after.highest_id;
        if !records.is_empty() && id > after.saved_id && after.owner(id).is_none() {
            let value = format!(r#"{{"highestId":{id}}}"#);
            records.insert(0, (HIGHEST_ID_KEY.into(), Some(value.into())));
            after.saved_id = id;
        }
        let growth = after.bytes.saturating_sub(subjects.bytes);
        Ok(Decision {
            records,
            body,
            after,
            added_bytes: if grows { growth } else { 0 },
        })
    }

    /// The first value of a parameter of the query that is not empty.
    pub(crate) fn get(&self, key: &str) -> Option<&str> {
        let mut pairs = self.query.iter().filter_map(|it| it.split_once('='));
        pairs.find_map(|(name, value)| (name == key && !value.is_empty()).then_some(value))
    }

    pub(crate) fn flag(&self, key: &str) -> bool {
        "true".eq_ignore_ascii_case(self.get(key).unwrap_or_default())
    }
}
