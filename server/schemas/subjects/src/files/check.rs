//! Compares files with a registry, and registers them.

use std::collections::HashSet;
use std::path::Path;

use highwater_schema_formats::{Format, Origin, Policy, Schema, Work, check_as_protoc};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::files::error::{Cause, Result, at};
use crate::files::outcome::some_of;
use crate::files::rehearsal::closed_mode;
use crate::files::{Checked, Outcome, Registry, SchemaFile, SchemaFiles, Stored, Verdict, escaped};
use crate::{Code, Level};

/// How files are compared and registered.
#[derive(Debug, Clone, Copy, Default)]
pub struct Options {
    /// A softly deleted version does not come back as the latest, unless its whole subject is deleted.
    pub keeps_deleted: bool,
    /// The API's `normalize`.
    pub normalizes: bool,
}

#[derive(Deserialize)]
struct Compatibility {
    is_compatible: bool,
    #[serde(default)]
    messages: Vec<String>,
}

impl SchemaFiles {
    /// Says what registering each file would do, and changes nothing. A file that is not bound to a subject is also
    /// compared with every other subject that holds its type.
    ///
    /// # Errors
    /// When `protoc` would refuse a file, or when the registry fails or refuses a request.
    pub async fn check(&self, registry: &dyn Registry, options: Options) -> Result<Checked<'_>> {
        let mut checked = Checked::default();
        let mut planned = self.plan(registry, options).await?;
        // CI often checks against a registry to which nobody may write.
        match closed_mode(registry, None).await {
            Some(mode) => checked.warnings.push(format!(
                "The registry is in the mode {mode}, so `register` would refuse new versions."
            )),
            None => refuse_closed(registry, &mut planned).await,
        }
        self.check_by_type(registry, planned, options, &mut checked)
            .await?;
        let uncompared = self.uncompared(&checked.outcomes);
        if !uncompared.is_empty() {
            checked.warnings.push(format!(
                "Nothing was compared with {}: the subject is new or has the level NONE. To check a file against the \
                 schema of a topic, pass TOPIC=FILE.",
                some_of(uncompared.iter().map(|it| it.display()))
            ));
        }
        Ok(checked)
    }

    /// The files that have passed without any comparison, of their own or as a part of a file that refers to them.
    fn uncompared(&self, outcomes: &[Outcome<'_>]) -> Vec<&Path> {
        let is_compared =
            |it: &&Outcome<'_>| !matches!(it.verdict, Verdict::NewSubject | Verdict::Unchecked);
        let compared = outcomes.iter().filter(is_compared);
        let mut compared = HashSet::<_>::from_iter(compared.map(|it| &it.file.subject));
        let mut paths = Vec::new();
        for file in self.files.iter().rev() {
            if compared.contains(&file.subject) {
                compared.extend(file.references.iter().map(|it| &self.files[it.1].subject));
            } else {
                paths.push(&*file.path);
            }
        }
        paths.reverse();
        paths
    }

    /// Registers the schemas that are new, and reports each file as soon as it is done.
    ///
    /// # Errors
    /// Before any change, if a check of a file against its own subject fails. Otherwise when the registry fails, or
    /// refuses a request.
    pub async fn register(
        &self,
        registry: &dyn Registry,
        options: Options,
        mut report: impl FnMut(&Outcome<'_>),
    ) -> Result<()> {
        let mut planned = self.plan(registry, options).await?;
        refuse_closed(registry, &mut planned).await;
        for Outcome { file, verdict, .. } in &planned {
            let cause = match verdict {
                Verdict::Incompatible(reasons) => Cause::Incompatible(reasons.clone()),
                Verdict::Refused(reason) => Cause::Refused(reason.clone()),
                _ => continue,
            };
            return Err(cause.at(&file.path));
        }
        let (mut versions, mut has_begun) = (Vec::new(), false);
        for mut outcome in planned {
            let file = outcome.file;
            if outcome.verdict.is_new() {
                let body = self.body(file, &versions);
                let body = body.expect("its references come before it").to_string();
                outcome.verdict = match register(registry, file, body, options).await {
                    Ok(verdict) => verdict,
                    Err(cause) if has_begun => {
                        return Err(Cause::Interrupted(cause.into()).at(&file.path));
                    }
                    Err(cause) => return Err(cause.at(&file.path)),
                };
                has_begun = true;
            }
            report(&outcome);
            versions.push(outcome.verdict.version());
        }
        Ok(())
    }

    /// The outcome of each file for its own subject, whatever the mode.
    async fn plan(&self, registry: &dyn Registry, options: Options) -> Result<Vec<Outcome<'_>>> {
        // This is not a part of reading, so that a broker still starts with a file that it has registered earlier.
        for file in &self.files {
            if file.format == Format::Protobuf && !file.is_export {
                let imports = self.imports(file).map_err(at(&file.path))?;
                check_as_protoc(&file.text, &imports).map_err(at(&file.path))?;
            }
        }
        let (mut outcomes, mut versions) = (Vec::new(), Vec::new());
        for file in &self.files {
            let outcome = self.outcome(registry, file, file.subject.clone(), &versions, options);
            let outcome = outcome.await?;
            versions.push(outcome.verdict.version());
            outcomes.push(outcome);
        }
        if !outcomes.iter().any(|it| it.verdict.is_new()) {
            return Ok(outcomes);
        }
        for (index, refusal) in self.rehearse(options.normalizes).into_iter().enumerate() {
            let mut targets = self.files[index]
                .references
                .iter()
                .map(|it| &outcomes[it.1]);
            let deleted = targets.find(|it| matches!(it.verdict, Verdict::Deleted { .. }));
            let refusal = refusal.or(deleted.map(|it| Cause::DeletedReference(it.subject.clone())));
            if let Some(cause) = refusal.filter(|_| outcomes[index].verdict.is_new()) {
                outcomes[index].verdict = Verdict::Refused(cause.to_string());
            }
        }
        Ok(outcomes)
    }

    /// `earlier` has the version of each file before this one, unless that is new.
    pub(crate) async fn outcome<'a>(
        &self,
        registry: &dyn Registry,
        file: &'a SchemaFile,
        subject: String,
        earlier: &[Option<i32>],
        options: Options,
    ) -> Result<Outcome<'a>> {
        let verdict = self.verdict(registry, file, &subject, earlier, options);
        let verdict = verdict.await.map_err(at(&file.path))?;
        Ok(Outcome {
            file,
            subject,
            verdict,
        })
    }

    async fn verdict(
        &self,
        registry: &dyn Registry,
        file: &SchemaFile,
        subject: &str,
        earlier: &[Option<i32>],
        options: Options,
    ) -> Result<Verdict, Cause> {
        let path = format!("/subjects/{}", escaped(subject));
        let mut versions: Vec<i32> = match registry.get(&format!("{path}/versions")).await {
            Err(error) if error.is(Code::NoSubject) => return Ok(Verdict::NewSubject),
            versions => versions?,
        };
        versions.sort_unstable();
        let latest = versions.last().copied().unwrap_or_default();
        let Some(body) = self.body(file, earlier).map(|it| it.to_string()) else {
            return self.compare_here(registry, file, subject, &versions).await;
        };
        let lookup = format!(
            "{path}?deleted={}&normalize={}",
            options.keeps_deleted, options.normalizes
        );
        match registry.ask("POST", &lookup, body.clone()).await {
            // A version above the listed ones may also be one that another broker has just registered.
            Ok(Stored { version, .. })
                if !versions.contains(&version)
                    && !registry
                        .get::<Vec<i32>>(&format!("{path}/versions"))
                        .await?
                        .contains(&version) =>
            {
                return Ok(Verdict::Deleted { version });
            }
            Ok(Stored { version, id, .. }) => {
                return Ok(Verdict::Known {
                    version,
                    id,
                    latest,
                });
            }
            Err(error) if error.is(Code::NoSchema) => {}
            Err(error) => return Err(error.into()),
        }
        let target = format!("/compatibility{path}/versions?verbose=true");
        let answer: Compatibility = registry.ask("POST", &target, body).await?;
        if !answer.is_compatible {
            return Ok(Verdict::Incompatible(answer.messages));
        }
        // The verdict stands even if this client may not read the level.
        let config = config(registry, subject).await.unwrap_or_default();
        Ok(compatible(latest, &config))
    }

    /// The API cannot test a schema whose references are not registered yet, so this applies the subject's level itself.
    async fn compare_here(
        &self,
        registry: &dyn Registry,
        file: &SchemaFile,
        subject: &str,
        versions: &[i32],
    ) -> Result<Verdict, Cause> {
        let config = config(registry, subject).await?;
        let setting = |key| config[key].as_str().unwrap_or_default();
        let level: Level = setting("compatibilityLevel").parse()?;
        let is_lenient = setting("compatibilityPolicy").eq_ignore_ascii_case("LENIENT");
        let policy = if is_lenient {
            Policy::Lenient
        } else {
            Policy::Strict
        };
        let new = self.parse(file)?;
        for version in versions.iter().rev().take(level.depth()) {
            let old = download(registry, subject, *version).await?;
            let place = format!("version {version} of subject '{subject}'");
            let reasons = level.conflicts(&new, (&old, &place), policy, &mut Work::default())?;
            if !reasons.is_empty() {
                return Ok(Verdict::Incompatible(reasons));
            }
        }
        Ok(compatible(
            versions.last().copied().unwrap_or_default(),
            &config,
        ))
    }

    /// The schema as a request has it, or `None` if one of its references has none of the `versions` yet.
    pub(crate) fn body(&self, file: &SchemaFile, versions: &[Option<i32>]) -> Option<Value> {
        let mut references = Vec::new();
        for (name, index) in &file.references {
            let (subject, version) = (&self.files[*index].subject, versions[*index]?);
            references.push(json!({"name": name, "subject": subject, "version": version}));
        }
        let mut body = json!({"schemaType": file.format.name(), "schema": file.text, "references": references});
        if !file.metadata.is_empty() {
            body["metadata"] = file.metadata.clone().into();
        }
        Some(body)
    }
}

async fn config(registry: &dyn Registry, subject: &str) -> Result<Value, Cause> {
    let target = format!("/config/{}?defaultToGlobal=true", escaped(subject));
    Ok(registry.get(&target).await?)
}

fn compatible(latest: i32, config: &Value) -> Verdict {
    match config["compatibilityLevel"].as_str() {
        Some("NONE") => Verdict::Unchecked,
        level => Verdict::Compatible {
            latest,
            level: level.map(str::to_owned),
        },
    }
}

/// Refuses the new versions of subjects whose mode allows none.
async fn refuse_closed(registry: &dyn Registry, outcomes: &mut [Outcome<'_>]) {
    for outcome in outcomes {
        if outcome.verdict.is_new()
            && let Some(mode) = closed_mode(registry, Some(&outcome.subject)).await
        {
            outcome.verdict = Verdict::Refused(format!("the subject is in the mode {mode}"));
        }
    }
}

async fn register(
    registry: &dyn Registry,
    file: &SchemaFile,
    body: String,
    options: Options,
) -> Result<Verdict, Cause> {
    let query = format!("?normalize={}", options.normalizes);
    let path = format!("/subjects/{}", escaped(&file.subject));
    registry
        .call("POST", &format!("{path}/versions{query}"), body.clone())
        .await?;
    // Not every registry has the version in its response to a registration.
    let Stored { version, id, .. } = registry.ask("POST", &(path + &query), body).await?;
    Ok(Verdict::Registered { version, id })
}

/// A stored version, parsed with all that it refers to.
async fn download(registry: &dyn Registry, subject: &str, version: i32) -> Result<Schema, Cause> {
    let target = |subject: &str, version| {
        format!(
            "/subjects/{}/versions/{version}?deleted=true",
            escaped(subject)
        )
    };
    let mut current: Stored = registry.get(&target(subject, version)).await?;
    let (mut imports, mut referrers, mut seen) = (Vec::new(), Vec::new(), HashSet::new());
    loop {
        if let Some(next) = current
            .references
            .iter()
            .find(|it| seen.insert(it.name.clone()))
        {
            let referenced = registry.get(&target(&next.subject, next.version)).await?;
            referrers.push((next.name.clone(), current));
            current = referenced;
        } else if let Some((name, referrer)) = referrers.pop() {
            imports.push((name, current.schema));
            current = referrer;
        } else {
            let format: Format = current.schema_type.parse()?;
            let imports = Vec::from_iter(imports.iter().map(|(name, text)| (&**name, &**text)));
            return Ok(Schema::parse(
                format,
                &current.schema,
                &imports,
                Origin::Stored,
            )?);
        }
    }
}
