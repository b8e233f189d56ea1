//! The result of a drill, for people and as JSON.

use std::fmt::{self, Write as _};

use clap::ValueEnum as _;
use highwater_diagnosis::text::{clip, counted, printable};
use serde::Serialize;
use serde_json::Value;

use crate::arguments::{DrillArguments, repeating};
use crate::cause::Cause;
use crate::run::Run;
use crate::scenario::{SCENARIOS, Scenario};
use crate::story::{self, Line};
use crate::verdict::{Comparison, Guarantee, Verdict};

/// The exit codes.
pub(crate) const HELD: u8 = 0;
const BROKEN: u8 = 1;
pub const NOT_JUDGED: u8 = 2;
/// The number of the signal is added to this.
const INTERRUPTED: u8 = 128;

/// How many records of a kind the text shows. The JSON has all.
const MAX_RECORDS: usize = 3;

/// Scripts rely on its JSON.
#[derive(Debug, Serialize)]
pub struct Report {
    expect: Guarantee,
    ordered: bool,
    pub(crate) input_records: usize,
    /// The size of the reference, if there is one.
    pub(crate) output_records: Option<usize>,
    pub(crate) scenarios: Vec<Row>,
    pub(crate) notes: Vec<String>,
    /// Why the drill could not begin.
    pub(crate) error: Option<String>,
    /// The number of the signal that has cut the drill short.
    pub(crate) interrupted_by: Option<u8>,
    #[serde(skip)]
    is_json: bool,
}

#[derive(Debug, Serialize)]
pub(crate) struct Row {
    pub(crate) scenario: &'static str,
    fault: &'static str,
    pub(crate) verdict: Verdict,
    duplicates: usize,
    /// How many records went into the run and came out of it, if there was a run with such topics.
    input_records: Option<usize>,
    output_records: Option<usize>,
    /// The verdict's count or reason.
    detail: String,
    pub(crate) failure: Option<Failure>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Failure {
    pub(crate) records: Comparison,
    story: Vec<Line>,
    cause: Option<&'static str>,
    remedy: Option<&'static str>,
    /// The findings of `highwater doctor --json`.
    doctor: Vec<Value>,
    doctor_error: Option<String>,
    application_output: Vec<String>,
    check_output: Vec<String>,
    repeat: String,
}

/// Says how many records went in and came out.
fn traffic(input: Option<usize>, output: Option<usize>) -> Option<String> {
    Some(match (input, output) {
        (Some(input), Some(output)) => format!(
            "{} went in, and {output} came out.",
            counted(input, "record")
        ),
        (Some(input), None) => format!("{} went in.", counted(input, "record")),
        (None, output) => format!("{} came out.", counted(output?, "record")),
    })
}

impl Row {
    pub(crate) fn of(
        scenario: &Scenario,
        verdict: Verdict,
        found: &Comparison,
        reason: Option<String>,
    ) -> Self {
        let duplicates = found.duplicates.len();
        let detail = reason.unwrap_or_else(|| match verdict {
            Verdict::Lost => counted(found.missing.len() - found.unexpected.len(), "record"),
            Verdict::Reordered => counted(found.reordered.len(), "record"),
            Verdict::Passed if !found.dead_letters.is_empty() => {
                counted(found.dead_letters.len(), "dead letter")
            }
            _ if duplicates > 0 => counted(duplicates, "duplicate"),
            _ => String::new(),
        });
        Self {
            scenario: scenario.name,
            fault: scenario.fault,
            verdict,
            duplicates,
            input_records: None,
            output_records: None,
            detail,
            failure: None,
        }
    }

    /// Whether the fault was missed or late, and nothing went wrong.
    pub(crate) fn has_shown_nothing(&self) -> bool {
        self.verdict != Verdict::Passed && self.failure.is_none()
    }

    pub(crate) fn count_records(&mut self, run: &Run<'_>, found: &Comparison) {
        self.input_records = (!run.input.is_empty()).then(|| run.fed.count());
        self.output_records = (!run.arguments.output.is_empty()).then_some(found.count);
    }

    /// Adds what the run can tell about a failure. The fault came after the request `mark`.
    pub(crate) async fn explain(
        &mut self,
        scenario: &Scenario,
        run: &mut Run<'_>,
        mark: u64,
        found: Comparison,
    ) {
        let (doctor, doctor_error) = match run.cluster.tool(&["doctor"]).await {
            Ok(lines) => {
                let findings = lines.iter().filter_map(|it| it["findings"].as_array());
                // The drill itself expires the sessions of a process that has ended.
                let is_ours = |finding: &Value| {
                    finding["cause"] == "session_timeout" && !run.application.exits.is_empty()
                };
                (
                    findings
                        .flatten()
                        .filter(|finding| !is_ours(finding))
                        .cloned()
                        .collect(),
                    None,
                )
            }
            Err(error) => (Vec::new(), Some(format!("{error:#}"))),
        };
        let is_scenario = !scenario.steps.is_empty();
        let words = Vec::from_iter(std::env::args_os());
        let failure = Failure {
            records: found,
            story: story::tell(&run.log.kept, &run.events, mark),
            cause: None,
            remedy: None,
            doctor,
            doctor_error,
            application_output: run.application.output.lines(),
            check_output: run.check.iter().flat_map(|it| it.output.clone()).collect(),
            repeat: repeating(&words, is_scenario.then_some(scenario.name)),
        };
        self.failure = Some(failure);
    }
}

impl Failure {
    pub(crate) fn revised(self, cause: Option<Cause>, records: Comparison) -> Self {
        let (cause, remedy) = cause.map(Cause::advice).unzip();
        Self {
            records,
            cause,
            remedy,
            ..self
        }
    }

    /// `same_cause` is an earlier row that has this cause.
    fn write(&self, row: &Row, same_cause: Option<&Row>, out: &mut String) -> fmt::Result {
        let mut section = |label: &str, lines: &[String]| {
            let labels = std::iter::once(label).chain(std::iter::repeat(""));
            (labels.zip(lines))
                .try_for_each(|(label, line)| writeln!(out, "  {label:12}{}", printable(line)))
        };
        section("Fault:", &[row.fault.to_owned()])?;
        section(
            "Records:",
            traffic(row.input_records, row.output_records).as_slice(),
        )?;
        let records = &self.records;
        for (label, items) in [
            ("Missing:", &records.missing),
            ("Duplicates:", &records.duplicates),
            ("Too late:", &records.reordered),
            ("Unexpected:", &records.unexpected),
            ("Diverted:", &records.dead_letters),
        ] {
            let shown = items.iter().take(MAX_RECORDS);
            let mut lines =
                Vec::from_iter(shown.map(|it| format!("{}: {}", it.topic, clip(&it.id))));
            lines.extend(
                (items.len() > MAX_RECORDS)
                    .then(|| format!("and {} more", items.len() - MAX_RECORDS)),
            );
            section(label, &lines)?;
        }
        let story = self
            .story
            .iter()
            .map(|it| format!("{:5.2} s  {}", it.ms as f64 / 1000.0, it.text));
        section("Requests:", &Vec::from_iter(story))?;
        if let Some(Row { scenario, .. }) = same_cause {
            section("Cause:", &[format!("The same as in {scenario}.")])?;
        } else {
            section("Likely:", &Vec::from_iter(self.cause.map(str::to_owned)))?;
            section("Remedy:", &Vec::from_iter(self.remedy.map(str::to_owned)))?;
        }
        let text = |finding: &Value, field| finding[field].as_str().unwrap_or_default().to_owned();
        let findings = self
            .doctor
            .iter()
            .map(|it| format!("{} {}", text(it, "observed"), text(it, "change")));
        let mut findings = Vec::from_iter(findings.chain(self.doctor_error.clone()));
        findings.extend(findings.is_empty().then(|| "No findings.".to_owned()));
        section("Doctor:", &findings)?;
        section("Check:", &self.check_output)?;
        section("Output:", &self.application_output)?;
        section("Repeat:", std::slice::from_ref(&self.repeat))
    }
}

impl Report {
    pub(crate) fn new(arguments: &DrillArguments) -> Self {
        Self {
            expect: arguments.expect,
            ordered: arguments.ordered,
            input_records: 0,
            output_records: None,
            scenarios: Vec::new(),
            notes: Vec::new(),
            error: None,
            interrupted_by: None,
            is_json: arguments.json,
        }
    }

    fn count(&self, is_counted: impl Fn(Verdict) -> bool) -> usize {
        self.scenarios
            .iter()
            .filter(|row| is_counted(row.verdict))
            .count()
    }

    /// Whether so few faults were reached that passing them says nothing. The user may choose a single one.
    fn has_tested_too_little(&self) -> bool {
        let is_whole = self.scenarios.len() == SCENARIOS.len();
        self.count(|it| it != Verdict::FaultNotReached) < if is_whole { 2 } else { 1 }
    }

    pub fn is_interrupted(&self) -> bool {
        self.interrupted_by.is_some()
    }

    pub fn exit_code(&self) -> u8 {
        if let Some(signal) = self.interrupted_by {
            INTERRUPTED + signal
        } else if self.count(Verdict::is_broken) > 0 {
            BROKEN
        } else if self.count(Verdict::needs_explaining) > 0 || self.has_tested_too_little() {
            NOT_JUDGED
        } else {
            HELD
        }
    }

    /// The error for stderr, if the drill could not begin.
    pub fn error(&self) -> Option<String> {
        self.error
            .as_deref()
            .map(|text| printable(text).into_owned())
    }

    fn summary(&self) -> String {
        let name = self.expect.to_possible_value();
        let name = name.as_ref().map_or("", |it| it.get_name());
        let promise = format!("{name}{}", if self.ordered { ", in order" } else { "" });
        let (passed, unreached) = (
            self.count(|it| it == Verdict::Passed),
            self.count(|it| it == Verdict::FaultNotReached),
        );
        let counts = [
            (self.count(Verdict::is_broken), "failed"),
            (
                self.count(|it| it.needs_explaining() && !it.is_broken()),
                "without a verdict",
            ),
            (passed, "passed"),
            (unreached, "not reached"),
        ];
        let counts = counts.iter().filter(|(count, _)| *count > 0);
        let counts =
            Vec::from_iter(counts.map(|(count, what)| format!("{count} {what}"))).join(", ");
        match self.exit_code() {
            INTERRUPTED.. if counts.is_empty() => {
                "The drill was interrupted before a scenario had finished.".to_owned()
            }
            INTERRUPTED.. => format!("The drill was interrupted. Until then: {counts}."),
            HELD => format!("The promise ({promise}) held: {counts}."),
            BROKEN => format!("The promise ({promise}) is broken: {counts}."),
            _ if self.has_tested_too_little() => format!(
                "The promise ({promise}) could not be judged: {counts}. Too few faults were reached; each row says why."
            ),
            _ => format!("The promise ({promise}) could not be judged: {counts}."),
        }
    }

    fn text(&self) -> Result<String, fmt::Error> {
        let mut out = String::new();
        let cause = |row: &Row| row.failure.as_ref().and_then(|failure| failure.cause);
        for (index, row) in self.scenarios.iter().enumerate() {
            if let Some(failure) = &row.failure {
                writeln!(out, "{}: {}", row.scenario, row.verdict)?;
                let mut earlier = self.scenarios[..index].iter();
                let same_cause =
                    earlier.find(|other| failure.cause.is_some() && cause(other) == failure.cause);
                failure.write(row, same_cause, &mut out)?;
                writeln!(out)?;
            }
        }
        for row in &self.scenarios {
            let line = format!(
                "{:23}{:19}{}",
                row.scenario,
                row.verdict,
                printable(&row.detail)
            );
            writeln!(out, "{}", line.trim_end())?;
        }
        writeln!(out)?;
        let input = Some(self.input_records).filter(|count| *count > 0);
        if let Some(traffic) = traffic(input, self.output_records)
            && !self.scenarios.is_empty()
        {
            writeln!(out, "Without faults, {traffic}")?;
        }
        for note in &self.notes {
            writeln!(out, "{}", printable(note))?;
        }
        writeln!(out, "{}", self.summary())?;
        Ok(out)
    }
}

/// What goes to stdout.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_json {
            let mut json = serde_json::to_value(self).map_err(|_| fmt::Error)?;
            json["exit_code"] = self.exit_code().into();
            writeln!(f, "{}", printable(&json.to_string()))
        } else if self.error.is_none() {
            f.write_str(&self.text()?)
        } else {
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Verdict::*;
    use super::*;

    fn report(verdicts: &[Verdict]) -> Report {
        let row = |verdict: &Verdict| {
            Row::of(
                &SCENARIOS[0],
                *verdict,
                &Comparison::default(),
                Some("\x1b[2J".into()),
            )
        };
        Report {
            expect: Guarantee::AtLeastOnce,
            ordered: false,
            input_records: 1,
            output_records: Some(1),
            scenarios: verdicts.iter().map(row).collect(),
            notes: Vec::new(),
            error: None,
            interrupted_by: None,
            is_json: false,
        }
    }

    #[test]
    fn the_exit_code_is_1_only_with_evidence_and_0_only_with_a_pass() {
        assert_eq!(report(&[Passed, FaultNotReached]).exit_code(), 0);
        for verdict in [Lost, Doubled, Reordered, CheckFailed] {
            assert_eq!(report(&[Passed, NotJudged, verdict]).exit_code(), 1);
        }
        for verdicts in [
            &[][..],
            &[FaultNotReached],
            &[Passed, Stuck],
            &[Passed, NotJudged],
        ] {
            assert_eq!(report(verdicts).exit_code(), 2);
        }
    }

    #[test]
    fn other_passes_do_not_make_up_for_a_kill_that_came_too_late() {
        let (late, _) = crate::steps::Doubt::Overloaded.verdict();
        assert_eq!(report(&[Passed, Passed, late]).exit_code(), 2);
    }

    #[test]
    fn a_whole_drill_needs_more_than_one_fault() {
        let mut verdicts = vec![FaultNotReached; SCENARIOS.len()];
        verdicts[0] = Passed;
        assert_eq!(report(&verdicts).exit_code(), 2);
        assert!(report(&verdicts).summary().contains("Too few faults"));
        verdicts[1] = Passed;
        assert_eq!(report(&verdicts).exit_code(), 0);
    }

    #[test]
    fn the_text_does_not_steer_the_terminal_nor_call_an_unreached_fault_passed() {
        let text = report(&[FaultNotReached]).to_string();
        assert!(text.contains(r"fault not reached  \u001b[2J"), "{text}");
        assert!(!text.contains("passed"), "{text}");
    }
}
