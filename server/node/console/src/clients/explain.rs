//! What the doctor says of a group, as text for the test cluster.

use futures_util::future::BoxFuture;
use highwater_diagnosis::Report;
use highwater_doctor::{Scope, Section, examine, facts};

use super::reports;
use crate::Console;

impl Console {
    /// The findings, the remarks and the facts about a group, each on a line that begins with a line break.
    pub fn explain_group<'a>(
        &'a self,
        group: &'a str,
        topic: Option<&'a str>,
    ) -> BoxFuture<'a, String> {
        Box::pin(async move {
            let scope = Scope {
                group: Some(group.to_owned()),
                topic: topic.map(str::to_owned),
            };
            let query = scope.query();
            let lines = move |reports: &[Report]| {
                // A group that waits for a member has no topic yet, so the topic only selects the facts.
                let of_group = Scope {
                    topic: None,
                    ..scope.clone()
                };
                let examination = examine(reports, &of_group);
                let conclusions = examination
                    .findings
                    .iter()
                    .chain(&examination.remarks)
                    .chain(&examination.others);
                let mut lines = Vec::from_iter(conclusions.map(|it| it.sentence()));
                lines.extend(facts(reports, &scope).iter().flat_map(Section::text));
                lines
            };
            let lines = match reports::diagnosed(&self.0, query, None, lines).await {
                Ok((lines, all)) => [lines, all.problems.clone()].concat(),
                Err(failure) => vec![failure.text],
            };
            lines.iter().flat_map(|line| ["\n", line]).collect()
        })
    }
}
