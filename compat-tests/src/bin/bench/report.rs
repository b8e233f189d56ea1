//! Medians and ranges over rounds, verdicts, and the table.

use serde::{Deserialize, Serialize};

use crate::goal::{Base, Goal};
use crate::product::{Product, Warmth};
use crate::workload::Workload;

const HEADINGS: [&str; 9] = [
    "work",
    "figure",
    "Highwater",
    "Apache Kafka",
    "ratio",
    "floor",
    "to floor",
    "goal",
    "result",
];
type Line = [String; HEADINGS.len()];

/// One measured figure.
#[derive(Debug, Clone)]
pub(crate) struct Figure {
    name: String,
    unit: &'static str,
    value: f64,
}

/// Shorthand.
pub(crate) fn figure(name: impl Into<String>, unit: &'static str, value: f64) -> Figure {
    Figure {
        name: name.into(),
        unit,
        value,
    }
}

/// A figure's value in each round, sorted.
#[derive(Default, Serialize, Deserialize)]
struct Rounds(Vec<f64>);

impl Rounds {
    fn add(&mut self, value: f64) {
        if value.is_finite() {
            self.0.insert(self.0.partition_point(|v| *v < value), value);
        }
    }

    fn median(&self) -> Option<f64> {
        let last = self.0.len().checked_sub(1)?;
        Some((self.0[last / 2] + self.0[last.div_ceil(2)]) / 2.0)
    }

    /// The median, if a figure can be divided by it.
    fn as_base(&self) -> Option<f64> {
        self.median().filter(|median| *median > 0.0)
    }

    /// Whether the ranges share a value. Two single rounds have none to share.
    fn overlaps(&self, other: &Self) -> bool {
        let reaches = |low: &Self, high: &Self| {
            (low.0.last().zip(high.0.first())).is_some_and(|(most, least)| most >= least)
        };
        self.0.len().max(other.0.len()) > 1 && reaches(self, other) && reaches(other, self)
    }

    fn text(&self) -> String {
        let median = number(self.median());
        let [least, most] = [self.0.first(), self.0.last()].map(|v| number(v.copied()));
        if least == most {
            median
        } else {
            format!("{median} ({least}–{most})")
        }
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Row {
    name: String,
    unit: String,
    highwater: Rounds,
    kafka: Rounds,
    floor: Rounds,
}

impl Row {
    fn of(&self, product: Product) -> &Rounds {
        match product {
            Product::Highwater => &self.highwater,
            Product::Kafka => &self.kafka,
            Product::Floor => &self.floor,
        }
    }
}

/// The outcome of one workload.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Section {
    name: String,
    #[serde(skip)]
    goals: Vec<Goal>,
    rows: Vec<Row>,
    /// Of Apache Kafka, in its least warm round.
    pub(crate) warmth: Warmth,
    pub(crate) notes: Vec<String>,
    /// Reasons not to trust the figures.
    pub(crate) doubts: Vec<String>,
}

impl Section {
    pub(crate) fn new(name: &str, goals: &[Goal]) -> Self {
        Self {
            name: name.to_owned(),
            goals: goals.to_vec(),
            ..Self::default()
        }
    }

    /// Adds the figures of a round; a name that repeats counts as a further round.
    pub(crate) fn add(&mut self, product: Product, figures: Vec<Figure>) {
        for Figure { name, unit, value } in figures {
            let at = self.rows.iter().position(|row| row.name == name);
            let at = at.unwrap_or_else(|| {
                self.rows.push(Row {
                    name,
                    unit: unit.to_owned(),
                    ..Row::default()
                });
                self.rows.len() - 1
            });
            match product {
                Product::Highwater => self.rows[at].highwater.add(value),
                Product::Kafka => self.rows[at].kafka.add(value),
                Product::Floor => self.rows[at].floor.add(value),
            }
        }
    }

    fn row(&self, name: &str) -> Option<&Row> {
        self.rows.iter().find(|row| row.name == name)
    }
}

/// All figures of a run.
#[derive(Serialize, Deserialize)]
pub(crate) struct Report {
    /// Of the machine that was measured.
    pub(crate) cores: usize,
    sections: Vec<Section>,
}

impl Report {
    pub(crate) fn on(cores: usize) -> Self {
        Self {
            cores,
            sections: Vec::new(),
        }
    }

    pub(crate) fn has(&self, workload: &str) -> bool {
        self.sections.iter().any(|section| section.name == workload)
    }

    /// Keeps only these workloads of a saved report, and gives them their goals, which are not saved.
    pub(crate) fn narrow_to(&mut self, workloads: &[Workload]) {
        self.sections.retain_mut(|section| {
            let found = workloads
                .iter()
                .find(|workload| workload.name == section.name);
            found
                .inspect(|workload| section.goals.clone_from(&workload.goals))
                .is_some()
        });
    }

    pub(crate) fn push(&mut self, mut section: Section) {
        for goal in &section.goals {
            if !section.rows.is_empty() && section.row(goal.figure).is_none() {
                section
                    .doubts
                    .push(format!("{} has a goal and was not measured", goal.figure));
            }
        }
        self.sections.push(section);
    }

    /// The median of a figure over its rounds. `None` if some rounds lack the figure, since only lucky rounds reach the
    /// highest rates of a curve. Also `None` for an Apache Kafka that was not warm.
    pub(crate) fn median(&self, workload: &str, figure: &str, product: Product) -> Option<f64> {
        let section = self.sections.iter().find(|it| it.name == workload)?;
        if product == Product::Kafka && section.warmth == Warmth::Rising {
            return None;
        }
        let rounds = section.row(figure)?.of(product);
        let all_rounds = section.rows.first()?.of(product).0.len();
        rounds.median().filter(|_| rounds.0.len() >= all_rounds)
    }

    /// The rows and notes of one workload, or of all, as text or as Markdown.
    pub(crate) fn table(&self, only: Option<&str>, markdown: bool) -> String {
        let mut lines = vec![HEADINGS.map(str::to_owned)];
        let mut notes = String::new();
        for section in self
            .sections
            .iter()
            .filter(|s| only.is_none_or(|only| only == s.name))
        {
            for (i, row) in section.rows.iter().enumerate() {
                lines.push(self.line(if i == 0 { &section.name } else { "" }, section, row));
            }
            for note in section.notes.iter().chain(&section.doubts) {
                notes += &format!("- {}: {note}\n", section.name);
            }
        }
        let table = if markdown {
            as_markdown(&lines)
        } else {
            as_text(&lines)
        };
        format!("{table}\n{notes}")
    }

    fn line(&self, work: &str, section: &Section, row: &Row) -> Line {
        let ratio_to = |other: &Rounds| {
            if row.highwater.overlaps(other) {
                return "overlap".to_owned();
            }
            let both = row.highwater.median().zip(other.as_base());
            number(both.map(|(ours, theirs)| ours / theirs))
        };
        let goals = section.goals.iter().filter(|goal| goal.figure == row.name);
        let doubt = if section.doubts.is_empty() {
            ""
        } else {
            " (in doubt)"
        };
        let verdict = |goal| match self.is_met(goal, section, row) {
            Some(true) => format!("met{doubt}"),
            Some(false) => format!("not met{doubt}"),
            None => "–".to_owned(),
        };
        [
            work.to_owned(),
            format!("{}, {}", row.name, row.unit),
            row.highwater.text(),
            row.kafka.text(),
            match section.warmth {
                Warmth::Steady => ratio_to(&row.kafka),
                Warmth::Rising => "not warm".to_owned(),
            },
            row.floor.text(),
            ratio_to(&row.floor),
            goals
                .clone()
                .map(Goal::to_string)
                .collect::<Vec<_>>()
                .join("; "),
            goals.map(verdict).collect::<Vec<_>>().join("; "),
        ]
    }

    /// `None` when one of the two sides was not measured, or was not warm.
    fn is_met(&self, goal: &Goal, section: &Section, row: &Row) -> Option<bool> {
        let base = match goal.base {
            Base::Unit => 1.0,
            Base::Kafka if section.warmth == Warmth::Rising => return None,
            Base::Kafka => row.kafka.as_base()?,
            Base::Floor => row.floor.as_base()?,
            Base::Figure(name) => section.row(name)?.highwater.median()?,
            Base::Workload(name) => self.median(name, &row.name, Product::Highwater)?,
        };
        let median = row.highwater.median()?;
        Some(if goal.is_for_every_round {
            row.highwater
                .0
                .iter()
                .all(|value| goal.is_met(*value, base))
        } else {
            goal.is_met(median, base)
        })
    }
}

fn as_markdown(lines: &[Line]) -> String {
    let mut lines: Vec<String> = lines
        .iter()
        .map(|line| format!("| {} |\n", line.join(" | ")))
        .collect();
    lines.insert(1, "|---|---|---:|---:|---:|---:|---:|---|---|\n".to_owned());
    lines.concat()
}

fn as_text(lines: &[Line]) -> String {
    let cell = |(column, text): (usize, &String)| {
        let width = lines
            .iter()
            .map(|line| line[column].chars().count())
            .max()
            .unwrap_or(0);
        match column {
            2..=6 => format!("{text:>width$}  "),
            _ => format!("{text:<width$}  "),
        }
    };
    let padded = lines
        .iter()
        .map(|line| line.iter().enumerate().map(cell).collect::<String>());
    padded
        .map(|line| line.trim_end().to_owned() + "\n")
        .collect()
}

/// At least three significant digits, with commas between thousands.
pub(crate) fn number(value: Option<f64>) -> String {
    match value {
        None => "–".to_owned(),
        Some(v) if v.abs() >= 1000.0 => {
            let digits = format!("{v:.0}");
            let (head, tail) = digits.split_at(digits.len() % 3);
            let groups = tail.as_bytes().chunks(3).map(String::from_utf8_lossy);
            let all: Vec<String> = std::iter::once(head.to_owned())
                .filter(|head| !head.is_empty())
                .chain(groups.map(|g| g.into_owned()))
                .collect();
            all.join(",")
        }
        Some(v) if v.abs() >= 100.0 => format!("{v:.0}"),
        Some(v) if v.abs() >= 10.0 => format!("{v:.1}"),
        Some(v) if v != 0.0 && v.abs() < 1.0 => format!("{v:.3}"),
        Some(v) => format!("{v:.2}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::goal::{at_least, at_most};

    fn section(name: &'static str, goals: &[Goal], ours: &[f64], theirs: &[f64]) -> Section {
        let figures = |values: &[f64]| values.iter().map(|v| figure("p99", "µs", *v)).collect();
        let mut section = Section::new(name, goals);
        section.add(Product::Highwater, figures(ours));
        section.add(Product::Kafka, figures(theirs));
        section
    }

    #[test]
    fn medians_are_judged_and_ranges_shown() {
        let goals = [
            at_most("p99", 0.1, Base::Kafka),
            at_least("p99", 201.0, Base::Unit),
            at_most("p99", 2.0, Base::Floor),
        ];
        let mut section = section("a", &goals, &[900.0, 100.0, 200.0], &[4000.0]);
        section.add(Product::Floor, vec![figure("p99", "µs", 80.0)]);
        let mut report = Report::on(2);
        report.push(section);
        let line = "| a | p99, µs | 200 (100–900) | 4,000 | 0.050 | 80.0 | 2.50 | ratio ≤ 0.1; ≥ 201; ≤ 2 × floor | met; not met; not met |";
        assert_eq!(report.table(None, true).lines().nth(2), Some(line));
    }

    #[test]
    fn ranges_that_overlap_give_no_ratio() {
        for (theirs, ratio) in [([3.0, 5.0], "| overlap |"), ([3.5, 4.5], "| 0.500 |")] {
            let mut report = Report::on(2);
            report.push(section("a", &[], &[1.0, 3.0], &theirs));
            let table = report.table(None, true);
            assert!(table.contains(ratio), "{table}");
        }
    }

    #[test]
    fn one_slow_round_misses_a_goal_for_every_round() {
        let goals = [899.0, 900.0].map(|most| at_most("p99", most, Base::Unit).in_every_round());
        let mut report = Report::on(2);
        report.push(section("a", &goals, &[100.0, 900.0, 200.0], &[]));
        let table = report.table(None, true);
        let verdicts = "| ≤ 899 in every round; ≤ 900 in every round | not met; met |";
        assert!(table.contains(verdicts), "{table}");
    }

    #[test]
    fn a_kafka_that_is_not_warm_gives_no_ratio_no_verdict_and_no_curve() {
        let mut section = section("a", &[at_most("p99", 1.0, Base::Kafka)], &[100.0], &[400.0]);
        section.warmth = Warmth::Rising;
        let mut report = Report::on(2);
        report.push(section);
        let line = "| a | p99, µs | 100 | 400 | not warm | – | – | ratio ≤ 1 | – |";
        let drawn = [Product::Highwater, Product::Kafka].map(|it| report.median("a", "p99", it));
        assert_eq!(drawn, [Some(100.0), None]);
        assert_eq!(report.table(None, true).lines().nth(2), Some(line));
    }

    #[test]
    fn a_saved_report_gives_the_same_table_for_the_chosen_workloads() {
        let mut plan = crate::plan::all();
        plan.retain(|workload| workload.name == "produce-1k-one");
        let mut chosen = section(plan[0].name, &plan[0].goals, &[900.0, 100.0], &[4000.0]);
        chosen.warmth = Warmth::Rising;
        chosen.notes.push("a note".to_owned());
        let mut report = Report::on(2);
        report.push(chosen);
        report.push(section("other", &[], &[1.0], &[2.0]));

        let text = serde_json::to_string(&report).unwrap();
        let mut saved: Report = serde_json::from_str(&text).unwrap();
        saved.narrow_to(&plan);
        let table = saved.table(None, true);
        assert_eq!(table, report.table(Some("produce-1k-one"), true));
        assert!(table.contains("ratio ≤ 0.6"), "{table}");
    }

    #[test]
    fn what_is_missing_or_doubtful_is_not_simply_met() {
        let goals = [
            at_most("p99", 1.0, Base::Kafka),
            at_most("p99", 2.0, Base::Workload("a")),
            at_most("p50", 1.0, Base::Unit),
        ];
        let mut report = Report::on(2);
        report.push(section("a", &[], &[100.0], &[]));
        report.push(section("b", &goals, &[150.0], &[f64::NAN]));
        let table = report.table(Some("b"), true);
        let end = "| –; met (in doubt) |\n\n- b: p50 has a goal and was not measured\n";
        assert!(table.ends_with(end), "{table}");
    }
}
