//! `highwater doctor`: what is wrong with the clients, and what to change. The rules are in [`highwater_doctor`].

mod ask;
mod print;
mod quorum;
mod survey;

use std::io::Write;

use anyhow::{Result, bail};
use clap::Args;
use highwater_cluster_client::admin::Direct;
use highwater_doctor::{Finding, Scope, Section, Severity, examine, facts, is_thorough};
use highwater_tool_basics::connection::Connection;
use highwater_tool_basics::error::Exit;
use highwater_tool_basics::printable::Printable;
use serde::Serialize;

pub(crate) use self::ask::{FENCED_FROM, connection_to, patience_with_fenced};
use self::survey::{NotAsked, Survey};
use crate::short_forms::ShortCommand;

const CLIENT_ID: &str = "highwater-doctor";

#[derive(Debug, Args)]
pub(crate) struct DoctorArguments {
    /// Show this group's members and offsets, and let only its findings set the exit code
    #[arg(short, long, value_name = "GROUP")]
    group: Option<String>,

    /// Show this topic's readers and writers, and let only its findings set the exit code
    #[arg(short, long, value_name = "TOPIC")]
    topic: Option<String>,

    /// Exit with 0 if all findings are notes
    #[arg(long)]
    problems_only: bool,

    /// Print the result as one JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connection: Connection,
}

/// The result. Scripts rely on its JSON.
#[derive(Debug, Default, Serialize)]
struct Diagnosis {
    findings: Vec<Finding>,
    /// Those that are not known to concern the group or topic. They do not change the exit code.
    other_findings: Vec<Finding>,
    /// The brokers that gave a report.
    asked: Vec<i32>,
    not_asked: Vec<NotAsked>,
    /// Sentences on what is past or a mere fact, and on what the result leaves out.
    notes: Vec<String>,
    /// Whether one of the notes tells of a problem.
    has_noted_problem: bool,
    /// What is going on in the group or topic that was asked about.
    facts: Vec<Section>,
    /// Whether the brokers that were asked have left out nothing that the rules need.
    #[serde(skip)]
    is_thorough: bool,
    /// Whether the caller lacks Describe on the cluster.
    #[serde(skip)]
    is_restricted: bool,
}

impl Diagnosis {
    fn of(survey: Survey, scope: &Scope) -> Self {
        let Survey {
            reports,
            mut findings,
            not_asked,
            mut notes,
        } = survey;
        let examination = examine(&reports, scope);
        findings.extend(examination.findings);
        notes.extend(examination.remarks.iter().map(Finding::sentence));
        let is_restricted = reports.iter().any(|report| report.is_restricted);
        if is_restricted {
            notes.push(
                "Other users' clients are hidden, because you lack Describe on the cluster."
                    .to_owned(),
            );
        }
        let has_noted_problem = reports.iter().any(|report| report.hides_own_denial);
        if has_noted_problem {
            notes.push(
"A client with your login lacks an ACL for something that you may not describe. For the name and the \
                 command that grants it, ask an administrator to run highwater doctor.".to_owned());
        }
        if !is_thorough(&reports) {
            notes.push("The lag was not checked in full, because a broker is unavailable or has more members, offsets or partitions than it reports.".to_owned());
        }
        let asked = reports.iter().map(|report| report.broker).collect();
        Diagnosis {
            findings,
            asked,
            not_asked,
            notes,
            has_noted_problem,
            facts: facts(&reports, scope),
            other_findings: examination.others,
            is_thorough: is_thorough(&reports),
            is_restricted,
        }
    }

    /// A fenced broker serves no client, so the result is complete without it, as during a rolling restart.
    fn is_complete(&self) -> bool {
        self.not_asked.iter().all(|broker| broker.is_fenced)
    }

    fn is_well(&self, least_severe: Severity) -> bool {
        self.findings.iter().all(|it| it.severity > least_severe)
            && !self.has_noted_problem
            && !self.asked.is_empty()
            && self.is_complete()
    }
}

impl ShortCommand for DoctorArguments {
    async fn run(self, out: &mut dyn Write) -> Result<()> {
        let target = self.connection.target()?;
        let properties = target.properties()?;
        let address = target.live_address().await?.unwrap_or(target.address()?);
        let bootstrap = || Direct::to_each(&address, &properties, CLIENT_ID);
        let least_severe = if self.problems_only {
            Severity::Problem
        } else {
            Severity::Note
        };
        let scope = Scope {
            group: self.group,
            topic: self.topic,
        };
        let (mut survey, mut connections) = ask::survey(bootstrap()?, &scope).await;
        let is_undecided = survey
            .reports
            .iter()
            .any(|report| quorum::may_be_failover(&report.outages));
        if is_undecided {
            Box::pin(quorum::await_failover(&connections)).await;
            (survey, connections) = ask::survey(bootstrap()?, &scope).await;
        }
        let mut diagnosis = Diagnosis::of(survey, &scope);
        if diagnosis.is_well(Severity::Problem)
            && !Box::pin(quorum::is_alive(&connections, diagnosis.is_restricted)).await
        {
            diagnosis = Diagnosis::of(ask::survey(bootstrap()?, &scope).await.0, &scope);
            if diagnosis.is_well(Severity::Problem) {
                diagnosis.has_noted_problem = true;
                diagnosis
                    .notes
                    .push("A majority of the controller quorum has not answered.".to_owned());
            }
        }
        if diagnosis.is_well(least_severe) {
            let unknown = ask::unknown_names(&connections, &scope).await;
            diagnosis.has_noted_problem = !unknown.as_ref().is_ok_and(Vec::is_empty);
            diagnosis.notes.extend(unknown.unwrap_or_else(|error| {
                vec![format!(
                    "The name could not be looked up: {}",
                    error.message
                )]
            }));
        }
        let out = &mut Printable(out);
        if self.json {
            writeln!(out, "{}", serde_json::to_string(&diagnosis)?)?;
        } else {
            print::diagnosis(&diagnosis, out)?;
        }
        if !diagnosis.is_well(least_severe) {
            bail!(Exit(1));
        }
        Ok(())
    }
}
