//! Finds the subjects that hold the type of a file. Projects name a file after its type, while serializers register it
//! under the name of a topic.

use std::collections::{HashMap, HashSet};

use highwater_schema_formats::{Format, Names, Relation};
use serde::Deserialize;

use crate::files::error::Result;
use crate::files::{Checked, Options, Outcome, Registry, SchemaFiles, Stored, Verdict, escaped};

#[derive(Deserialize)]
struct Listed {
    subject: String,
    #[serde(flatten)]
    stored: Stored,
}

/// A subject whose latest version has the type of a file.
struct Holder {
    subject: String,
    relation: Relation,
    type_name: String,
}

impl SchemaFiles {
    /// Adds to `checked` the outcome of each file for its `own` subject, and for the others that hold its type.
    pub(crate) async fn check_by_type<'a>(
        &'a self,
        registry: &dyn Registry,
        own: Vec<Outcome<'a>>,
        options: Options,
        checked: &mut Checked<'a>,
    ) -> Result<()> {
        let versions = Vec::from_iter(own.iter().map(|it| it.verdict.version()));
        let (mut compared, mut nesting) = (Vec::new(), Vec::new());
        let holders = self.holders(registry, &mut checked.warnings).await;
        for (file, holders) in self.files.iter().zip(holders) {
            for holder in holders {
                if holder.relation == Relation::Part {
                    nesting.push((file, holder));
                } else {
                    let outcome =
                        self.outcome(registry, file, holder.subject.clone(), &versions, options);
                    compared.push((outcome.await?, holder));
                }
            }
        }
        let is_settled = |it: &Outcome<'_>| matches!(it.verdict, Verdict::Known { version, latest, .. } if version == latest);
        let settled = compared.iter().filter(|it| is_settled(&it.0));
        let settled = HashSet::<_>::from_iter(settled.map(|it| it.0.subject.clone()));
        let fits =
            |it: &&Outcome<'_>| is_settled(it) || matches!(it.verdict, Verdict::Compatible { .. });
        let fitting = compared.iter().map(|it| &it.0).filter(fits);
        let fitting = HashSet::<_>::from_iter(fitting.map(|it| it.file.subject.clone()));
        let registered = registered_subjects(
            own.iter()
                .chain(compared.iter().map(|(outcome, _)| outcome)),
        );
        let mut counted = Vec::new();
        for (
            outcome,
            Holder {
                subject,
                relation,
                type_name,
            },
        ) in compared
        {
            let path = outcome.file.path.display();
            // Unrelated schemas share a title, or begin with the same message, such as a `Header`.
            let may_be_unrelated =
                relation == Relation::SameTitle || outcome.file.format == Format::Protobuf;
            let excuse = if outcome.file.is_bound {
                Some(format!("it is for {}", outcome.file.subject))
            } else if may_be_unrelated
                && settled.contains(&subject)
                && fitting.contains(&outcome.file.subject)
            {
                Some("another file is that subject's latest version".to_owned())
            } else if matches!(outcome.verdict, Verdict::Incompatible(_)) {
                // A breaking change moves to a new topic, and the old topic keeps its subject.
                let home = registered.get(&outcome.file.subject);
                home.map(|home| format!("it is already registered under {home}"))
            } else {
                None
            };
            if matches!(outcome.verdict, Verdict::Incompatible(_)) {
                checked.warnings.push(match &excuse {
                    Some(excuse) => format!(
                        "{path} is incompatible with {subject}, which also holds {type_name}. That fails no check, \
                         because {excuse}."
                    ),
                    None => format!(
                        "{path} was compared with {subject}, because that holds {type_name}. To check it against \
                         only one topic, pass TOPIC=FILE."
                    ),
                });
            }
            if excuse.is_none() || (is_settled(&outcome) && !outcome.file.is_bound) {
                counted.push(outcome);
            }
        }
        for (
            file,
            Holder {
                subject, type_name, ..
            },
        ) in nesting
        {
            if counted.iter().all(|it| it.subject != subject) {
                checked.warnings.push(format!(
                    "{} was not compared with {subject}, although both define {type_name}. Check the file of that \
                     subject's whole schema too.",
                    file.path.display()
                ));
            }
        }
        for own in own {
            let others =
                Vec::from_iter(counted.extract_if(.., |it| it.file.subject == own.subject));
            if others.is_empty() || own.verdict != Verdict::NewSubject {
                checked.outcomes.push(own);
            }
            checked.outcomes.extend(others);
        }
        Ok(())
    }

    /// The holders of each file's type, apart from the files' own subjects.
    async fn holders(
        &self,
        registry: &dyn Registry,
        warnings: &mut Vec<String>,
    ) -> Vec<Vec<Holder>> {
        let mut holders = Vec::from_iter(self.files.iter().map(|_| Vec::new()));
        let own = HashSet::<_>::from_iter(self.files.iter().map(|it| &it.subject));
        let mut subjects = registry
            .get::<Vec<String>>("/subjects")
            .await
            .unwrap_or_else(|error| {
                warnings.push(format!(
                    "The files were compared only with their own subjects: {error}"
                ));
                Vec::new()
            });
        subjects.retain(|it| !own.contains(it));
        if subjects.is_empty() {
            return holders;
        }
        // This only saves calls. A registry may lack the route, or cut the list off.
        let listed = registry.get::<Vec<Listed>>("/schemas?latestOnly=true");
        let mut listed = listed.await.unwrap_or_default();
        listed.sort_by_key(|it| it.stored.version);
        let mut listed =
            HashMap::<_, _>::from_iter(listed.into_iter().map(|it| (it.subject, it.stored)));
        for subject in subjects {
            let target = format!("/subjects/{}/versions/latest", escaped(&subject));
            let latest = match listed.remove(&subject) {
                Some(latest) => latest,
                None => match registry.get(&target).await {
                    Ok(latest) => latest,
                    Err(error) => {
                        warnings.push(format!("Cannot tell which type {subject} holds: {error}"));
                        continue;
                    }
                },
            };
            let Ok(format) = latest.schema_type.parse::<Format>() else {
                continue;
            };
            let names = Names::of(format, &latest.schema).unwrap_or_default();
            for (file, holders) in self.files.iter().zip(&mut holders) {
                if file.format == format
                    && let Some((relation, type_name)) = file.names.relation(&names, format)
                {
                    let subject = subject.clone();
                    holders.push(Holder {
                        subject,
                        relation,
                        type_name,
                    });
                }
            }
        }
        holders
    }
}

/// For the own subject of each unchanged file, a subject that already has the file as a version.
fn registered_subjects<'a>(
    outcomes: impl Iterator<Item = &'a Outcome<'a>>,
) -> HashMap<String, String> {
    outcomes
        .filter(|outcome| matches!(outcome.verdict, Verdict::Known { .. }))
        .map(|outcome| (outcome.file.subject.clone(), outcome.subject.clone()))
        .collect()
}
