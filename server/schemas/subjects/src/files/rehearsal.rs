//! Finds out, before the first change, what a registry would refuse although it is compatible.

use serde_json::Value;

use crate::files::disk::MAX_FILE_BYTES;
use crate::files::error::Cause;
use crate::files::{Registry, SchemaFile, SchemaFiles, escaped};
use crate::{Allowance, Cache, Call, Context, Effort, Level, Subjects};

const MEMORY_BYTES: usize = 1 << 30;

impl SchemaFiles {
    /// Registers all files in an empty registry in memory, and returns for each why it was refused.
    pub(crate) fn rehearse(&self, normalizes: bool) -> Vec<Option<Cause>> {
        let (mut subjects, mut refusals) = (Subjects::default(), Vec::<Option<Cause>>::new());
        let mut versions = Vec::new();
        for file in &self.files {
            let outcome = self
                .body(file, &versions)
                .map(|body| register(&mut subjects, file, body, normalizes));
            versions.push(matches!(outcome, Some(Ok(()))).then_some(1));
            refusals.push(outcome.and_then(Result::err));
        }
        refusals
    }
}

fn register(
    subjects: &mut Subjects,
    file: &SchemaFile,
    mut body: Value,
    normalizes: bool,
) -> Result<(), Cause> {
    // The real id and versions can have more digits, and so make the record longer.
    let margin = " ".repeat(4 * file.references.len());
    body["metadata"]["properties"]["margin"] = margin.into();
    let body = body.to_string();
    if body.len() as u64 > MAX_FILE_BYTES {
        return Err(Cause::TooLarge(MAX_FILE_BYTES));
    }
    // Another registry may have contexts, whose subjects begin with `:.`.
    let subject = file.subject.replacen(":.", "..", 1);
    let path = format!("/subjects/{}/versions", escaped(&subject));
    let query = format!("normalize={normalizes}");
    let call = Call::parse("POST", &path, &query, body.into())?;
    let context = Context {
        cluster_id: String::new(),
        default_level: Level::None,
        rebuilds: 0,
        random: 0,
        cache: Cache::new(0),
    };
    let allowance = Allowance::new(Effort::Full, MEMORY_BYTES);
    *subjects = call.decide(subjects, &context, allowance)?.after;
    Ok(())
}

/// The mode of a subject or of the whole registry, if it forbids registering. Some registries have no modes, or show
/// them only to administrators, so a failed call counts as no mode.
pub(crate) async fn closed_mode(registry: &dyn Registry, subject: Option<&str>) -> Option<String> {
    let target = match subject {
        Some(subject) => format!("/mode/{}?defaultToGlobal=true", escaped(subject)),
        None => "/mode".to_owned(),
    };
    let answer: Value = registry.get(&target).await.ok()?;
    let mode = answer["mode"].as_str()?;
    (mode.starts_with("READONLY") || mode == "IMPORT").then(|| mode.to_owned())
}
