//! Draws the `application-*` workloads: a row for each client, and in it a pair of bars for each figure.

use super::{PRODUCTS, image, translated};
use crate::load::application::Library;
use crate::report::{Report, number};
use crate::workloads::application::{
    CPU, HIGHEST_RATE, LIMIT_MS, P50, P99, PARTITIONS, RATE, SEARCH_STEP,
};

/// In pixels.
const WIDTH: usize = 925;
const HEADINGS_Y: usize = 62;
const FIRST_ROW_Y: usize = 92;
const ROW_PITCH: usize = 72;
const FIRST_COLUMN_X: usize = 165;
const COLUMN_PITCH: usize = 185;
const LONGEST_BAR: f64 = 100.0;
const BAR_HEIGHT: usize = 20;
const BAR_PITCH: usize = 25;

struct Column {
    figure: &'static str,
    heading: String,
    explanation: String,
    unit: &'static str,
}

fn columns() -> [Column; 4] {
    let at_equal_rate = |figure, heading: &str, unit| Column {
        figure,
        heading: heading.to_owned(),
        explanation: "at equal rate; lower is better".to_owned(),
        unit,
    };
    [
        at_equal_rate(P50, "End-to-end p50", " ms"),
        at_equal_rate(P99, "End-to-end p99", " ms"),
        at_equal_rate(CPU, "Broker CPU / record", " µs"),
        Column {
            figure: HIGHEST_RATE,
            heading: format!("Highest rate for {} s", SEARCH_STEP.as_secs()),
            explanation: format!("with a p99 below {LIMIT_MS} ms"),
            unit: "/s",
        },
    ]
}

/// Returns `None` if the report has none of these workloads.
pub(crate) fn draw(report: &Report) -> Option<String> {
    let partitions = Library::ALL
        .into_iter()
        .find_map(|library| common_figure(report, library, PARTITIONS))?;
    let mut content = Vec::new();
    for (index, column) in columns().iter().enumerate() {
        let heading = labelled(&column.heading, &column.explanation);
        content.push(translated(column_x(index), HEADINGS_Y, &heading));
    }
    let mut y = FIRST_ROW_Y;
    let rows = Library::ALL.map(|library| draw_row(report, library));
    for row in rows.iter().flatten() {
        content.push(translated(0, y, row));
        y += ROW_PITCH;
    }
    let cores = match report.cores {
        1 => "one core".to_owned(),
        2 => "two cores".to_owned(),
        count => format!("{count} cores"),
    };
    let footnote = format!(
        "All brokers and clients run on one machine, so Apache Kafka's three JVMs share {cores}. Kafka is warm. Each pair of bars has its own scale."
    );
    content.push(format!(
        r##"<text x="15" y="{y}" dy="12" fill="#555">{footnote}</text>"##
    ));
    let title = format!(
        "Keyed records of 1 KB, {partitions} partitions, three replicas, default client settings"
    );
    Some(image(WIDTH, y + 26, &title, &content))
}

/// A figure that is the same for both products.
fn common_figure(report: &Report, library: Library, figure: &str) -> Option<f64> {
    let mut products = PRODUCTS.iter();
    products.find_map(|(product, ..)| report.median(library.workload(), figure, *product))
}

fn column_x(index: usize) -> usize {
    FIRST_COLUMN_X + index * COLUMN_PITCH
}

fn labelled(name: &str, explanation: &str) -> String {
    format!(
        r##"<text font-size="14" font-weight="bold">{name}</text><text y="17" fill="#555">{explanation}</text>"##
    )
}

fn draw_row(report: &Report, library: Library) -> Option<String> {
    let rate = number(Some(common_figure(report, library, RATE)?));
    let label = labelled(library.name(), &format!("equal rate: {rate}/s"));
    let mut svg = vec![
        format!(r##"<path d="M15 0H{}" stroke="#ddd"/>"##, WIDTH - 15),
        translated(15, 32, &label),
    ];
    for (index, column) in columns().iter().enumerate() {
        let values =
            PRODUCTS.map(|(product, ..)| report.median(library.workload(), column.figure, product));
        svg.push(translated(
            column_x(index),
            13,
            &draw_bars(values, column.unit),
        ));
    }
    Some(svg.join("\n"))
}

/// The bars begin at zero, and the longer one has the full length.
fn draw_bars(values: [Option<f64>; 2], unit: &str) -> String {
    let largest = values.into_iter().flatten().fold(f64::EPSILON, f64::max);
    let bar = |(index, value): (usize, Option<f64>)| {
        let (y, (.., colour)) = (index * BAR_PITCH, PRODUCTS[index]);
        let length = (LONGEST_BAR * value.unwrap_or(0.0) / largest).ceil();
        let label = match value {
            Some(_) => number(value) + unit,
            None => "no figure".to_owned(),
        };
        format!(
            r#"<rect y="{y}" width="{length}" height="{BAR_HEIGHT}" fill="{colour}"/><text x="{length}" y="{y}" dx="6" dy="15" font-size="14">{label}</text>"#
        )
    };
    let bars: Vec<String> = values.into_iter().enumerate().map(bar).collect();
    bars.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::product::{Product, Warmth};
    use crate::report::{Section, figure};

    fn report(warmth: Warmth) -> Report {
        let mut section = Section::new(Library::Java.workload(), &[]);
        for (product, p99_ms) in [(Product::Highwater, 10.0), (Product::Kafka, 40.0)] {
            let figures = vec![
                figure(PARTITIONS, "count", 100.0),
                figure(RATE, "records/s", 2500.0),
                figure(P99, "ms", p99_ms),
            ];
            section.add(product, figures);
        }
        section.warmth = warmth;
        let mut report = Report::on(2);
        report.push(section);
        report
    }

    #[test]
    fn a_measured_client_has_bars_in_proportion() {
        assert_eq!(draw(&Report::on(2)), None);
        let svg = draw(&report(Warmth::Steady)).unwrap();
        for part in [
            r##"width="25" height="20" fill="#0b6bcb""##,
            r##"width="100" height="20" fill="#c2570c""##,
            ">10.0 ms<",
            ">40.0 ms<",
            "2,500/s",
            "100 partitions",
            "three JVMs share two cores",
        ] {
            assert!(svg.contains(part), "{part} is not in {svg}");
        }
        assert!(!svg.contains("librdkafka"), "{svg}");
    }

    #[test]
    fn a_kafka_that_is_not_warm_has_no_bar() {
        let svg = draw(&report(Warmth::Rising)).unwrap();
        assert!(svg.contains(">10.0 ms<") && !svg.contains("40.0"), "{svg}");
    }
}
