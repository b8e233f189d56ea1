//! Finds the subjects that hold the type of a file. Projects name a file after its type, while serializers register it
//! under the name of a topic.

use std::collections::{HashMap, HashSet};

use highwater_schema_formats::{Format, Names};
use highwater_subjects::Code;
use serde::Deserialize;

use crate::{CallError, Registry, SchemaFile, SchemaFiles, Stored, escaped};

#[derive(Deserialize)]
struct Listed {
    subject: String,
    #[serde(flatten)]
    stored: Stored,
}

impl SchemaFiles {
    /// For each file, the subjects whose latest version has its type, apart from the files' own subjects.
    pub(crate) async fn holders(
        &self,
        registry: &dyn Registry,
    ) -> Result<Vec<Vec<String>>, CallError> {
        let mut holders = vec![Vec::new(); self.files.len()];
        let own = HashSet::<_>::from_iter(self.files.iter().map(|it| &it.subject));
        let mut subjects: Vec<String> = registry.get("/subjects").await?;
        subjects.retain(|it| !own.contains(it));
        if subjects.is_empty() {
            return Ok(holders);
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
                    Err(error) if error.is(Code::NoSubject) => continue,
                    latest => latest?,
                },
            };
            for index in self.closest_to(&latest) {
                holders[index].push(subject.clone());
            }
        }
        Ok(holders)
    }

    /// The indexes of the files that have the most types in common with `stored`. Protobuf files without a package
    /// often share a message such as `Header`.
    fn closest_to(&self, stored: &Stored) -> Vec<usize> {
        let format = stored.schema_type.parse::<Format>().ok();
        let names = format.and_then(|it| Names::of(it, &stored.schema).ok());
        let in_common = |file: &SchemaFile| match &names {
            Some(names) if format == Some(file.format) => {
                file.names.types_in_common(names, file.format)
            }
            _ => 0,
        };
        let counts = Vec::from_iter(self.files.iter().map(in_common));
        let most = counts.iter().max().filter(|it| **it > 0);
        (0..counts.len())
            .filter(|index| Some(&counts[*index]) == most)
            .collect()
    }
}
