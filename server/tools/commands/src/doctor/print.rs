//! The result for people. Lines are not wrapped, so that a command in one can be copied.

use std::io::{self, Write};
use std::iter::{once, repeat};

use highwater_diagnosis::text::{counted, duration, quoted};

use highwater_doctor::{Finding, Section, Severity, by_cause};
use highwater_tool_basics::printable::cell;

use super::Diagnosis;

pub(super) fn diagnosis(diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    for line in diagnosis.facts.iter().flat_map(Section::text) {
        writeln!(out, "{}", cell(&line))?;
    }
    if !diagnosis.facts.is_empty() {
        writeln!(out)?;
    }
    findings(&diagnosis.findings, out)?;
    for missing in &diagnosis.not_asked {
        let heading = match missing.broker {
            Some(id) => format!("Could not ask broker {id} at {}", missing.address),
            None => format!("Could not ask {}", missing.address),
        };
        paragraph(
            &heading,
            &[
                ("Observed:", &cell(&missing.observed)),
                ("Change:", missing.change),
            ],
            out,
        )?;
    }
    if !diagnosis.other_findings.is_empty() {
        writeln!(
            out,
            "There are other findings, which may be related and do not change the exit code:\n"
        )?;
        findings(&diagnosis.other_findings, out)?;
    }
    writeln!(out, "{}", summary(diagnosis))?;
    (diagnosis.notes.iter()).try_for_each(|note| writeln!(out, "{}", cell(note)))
}

fn findings(all: &[Finding], out: &mut dyn Write) -> io::Result<()> {
    by_cause(all).iter().try_for_each(|finding| {
        let rows = [
            ("Who:", &*finding.who),
            ("Observed:", &finding.observed),
            ("Change:", &finding.change),
        ];
        paragraph(&heading(finding), &rows, out)
    })
}

fn paragraph(heading: &str, rows: &[(&str, &str)], out: &mut dyn Write) -> io::Result<()> {
    writeln!(out, "{}", cell(heading))?;
    for (label, text) in rows {
        for (label, line) in once(*label).chain(repeat("")).zip(text.split('\n')) {
            writeln!(out, "  {label:9} {}", cell(line))?;
        }
    }
    writeln!(out)
}

fn heading(finding: &Finding) -> String {
    let about = &finding.about;
    let names = [
        ("group", &about.group),
        ("topic", &about.topic),
        ("transactional id", &about.transactional_id),
    ];
    let names = names
        .iter()
        .filter_map(|(kind, name)| Some(format!("{kind} {}", quoted(name.as_ref()?))));
    let age = (finding.age_ms >= 1000).then(|| format!("{} ago", duration(finding.age_ms)));
    let title = match finding.severity {
        Severity::Problem => finding.cause.title().to_owned(),
        _ => format!("Note: {}", finding.cause.title()),
    };
    match Vec::from_iter(names.chain(age)).join(", ").as_str() {
        "" => title,
        details => format!("{title} ({details})"),
    }
}

fn summary(diagnosis: &Diagnosis) -> String {
    let findings = by_cause(&diagnosis.findings);
    let notes = (findings.iter())
        .filter(|it| it.severity != Severity::Problem)
        .count();
    let mut problems = match (findings.len() - notes, notes) {
        (0, 0) if diagnosis.has_noted_problem => "only the following".to_owned(),
        (0, 0) if !diagnosis.is_complete() || !diagnosis.is_thorough => {
            "nothing, but could not look everywhere".to_owned()
        }
        (0, 0) if !diagnosis.other_findings.is_empty() => "no problems under this name".to_owned(),
        (0, 0) if diagnosis.is_restricted => "no problems in what you may describe".to_owned(),
        (0, 0) => "no problems".to_owned(),
        (0, notes) => counted(notes, "note"),
        (problems, 0) => counted(problems, "problem"),
        (problems, notes) => format!(
            "{} and {}",
            counted(problems, "problem"),
            counted(notes, "note")
        ),
    };
    if !diagnosis.other_findings.is_empty() {
        problems += &format!(
            ", besides {}",
            counted(by_cause(&diagnosis.other_findings).len(), "other finding")
        );
    }
    match (diagnosis.asked.len(), diagnosis.not_asked.len()) {
        (0, _) => "No broker could be asked.".to_owned(),
        (1, 0) => format!("Asked 1 broker, and found {problems}."),
        (asked, 0) => format!("Asked {asked} brokers, and found {problems}."),
        (asked, missing) => format!(
            "Asked {asked} of {} brokers, and found {problems}.",
            asked + missing
        ),
    }
}
