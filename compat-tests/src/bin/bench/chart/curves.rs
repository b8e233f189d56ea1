//! Draws latency over offered load as an SVG: a row of panels for each workload, and a panel for each percentile.

use super::{PRODUCTS, image, translated};
use crate::load::PERCENTILES;
use crate::product::Product;
use crate::report::Report;
use crate::workload::Workload;
use crate::workloads::open_loop::{RATE, SHARES, figure_at};

/// The area inside a panel's axes, and the distance from one panel to the next, in pixels.
const PLOT_WIDTH: f64 = 230.0;
const PLOT_HEIGHT: f64 = 180.0;
const COLUMN_PITCH: usize = 300;
const ROW_PITCH: usize = 265;

struct Point {
    rate: f64,
    latency_ms: f64,
}

/// A logarithmic axis.
struct Axis {
    ticks: Vec<f64>,
}

impl Axis {
    /// The shortest axis around `values` whose ticks are `factors` times a power of ten. `None` without values.
    fn around(values: impl Iterator<Item = f64> + Clone, factors: &[f64]) -> Option<Self> {
        let (lowest, highest) = (values.clone().reduce(f64::min)?, values.reduce(f64::max)?);
        let all = (-3..10).flat_map(|power| factors.iter().map(move |it| it * 10f64.powi(power)));
        let all: Vec<f64> = all.collect();
        let first = all.iter().rposition(|tick| *tick <= lowest)?;
        let last = all.iter().position(|tick| *tick > highest)?;
        Some(Self {
            ticks: all[first..=last].to_vec(),
        })
    }

    /// The position of `value`: 0 at the first tick, and 1 at the last.
    fn position(&self, value: f64) -> f64 {
        let (first, last) = (self.ticks[0], self.ticks[self.ticks.len() - 1]);
        (value / first).log(last / first)
    }
}

/// Returns `None` if the report has no latency curve.
pub(crate) fn draw(report: &Report, workloads: &[Workload]) -> Option<String> {
    let rows = workloads
        .iter()
        .filter_map(|workload| draw_row(report, workload.name, workload.chart_title?));
    let rows: Vec<String> = rows.collect();
    if rows.is_empty() {
        return None;
    }
    let (width, height) = (
        PERCENTILES.len() * COLUMN_PITCH + 25,
        rows.len() * ROW_PITCH + 40,
    );
    let placed = |(index, row): (usize, &String)| translated(70, 70 + index * ROW_PITCH, row);
    let content: Vec<String> = rows.iter().enumerate().map(placed).collect();
    let title = "Produce latency at equal load (lower is better; logarithmic axes)";
    Some(image(width, height, title, &content))
}

/// The panels of one workload, which share their axes.
fn draw_row(report: &Report, workload: &str, title: &str) -> Option<String> {
    let panels = PERCENTILES.map(|(name, _)| {
        (
            name,
            PRODUCTS.map(|(product, ..)| points(report, workload, name, product)),
        )
    });
    let all = || panels.iter().flat_map(|(_, lines)| lines).flatten();
    let rates = Axis::around(all().map(|point| point.rate), &[1.0, 3.0])?;
    let latencies = Axis::around(all().map(|point| point.latency_ms), &[1.0])?;
    let drawn = panels.iter().enumerate().map(|(column, (name, lines))| {
        let panel = draw_panel(&format!("{title}: {name}"), lines, &rates, &latencies);
        translated(column * COLUMN_PITCH, 0, &panel)
    });
    Some(drawn.collect())
}

fn points(report: &Report, workload: &str, percentile: &str, product: Product) -> Vec<Point> {
    let point = |share| {
        let median = |name| report.median(workload, &figure_at(name, share), product);
        Some(Point {
            rate: median(RATE)?,
            latency_ms: median(percentile)? / 1000.0,
        })
    };
    SHARES.into_iter().filter_map(point).collect()
}

fn draw_panel(title: &str, lines: &[Vec<Point>], rates: &Axis, latencies: &Axis) -> String {
    let x_of = |rate| (PLOT_WIDTH * rates.position(rate)).round();
    let y_of = |latency| (PLOT_HEIGHT * (1.0 - latencies.position(latency))).round();
    let middle = PLOT_WIDTH / 2.0;
    let mut svg = vec![
        format!(r#"<text y="-12" font-weight="bold">{title}</text>"#),
        format!(
            r#"<text x="{middle}" y="{PLOT_HEIGHT}" dy="36" text-anchor="middle">requests per second</text>"#
        ),
    ];
    for &rate in &rates.ticks {
        let x = x_of(rate);
        svg.push(format!(
            r##"<path d="M{x} 0V{PLOT_HEIGHT}" stroke="#ddd"/>"##
        ));
        svg.push(format!(
            r#"<text x="{x}" y="{PLOT_HEIGHT}" dy="18" text-anchor="middle">{rate}</text>"#
        ));
    }
    for &latency in &latencies.ticks {
        let y = y_of(latency);
        svg.push(format!(
            r##"<path d="M0 {y}H{PLOT_WIDTH}" stroke="#ddd"/>"##
        ));
        svg.push(format!(
            r#"<text x="-6" y="{y}" dy="4" text-anchor="end">{latency} ms</text>"#
        ));
    }
    for (points, (.., colour)) in lines.iter().zip(PRODUCTS) {
        let mut path = String::new();
        for point in points {
            let (x, y) = (x_of(point.rate), y_of(point.latency_ms));
            path += &format!("{x},{y} ");
            svg.push(format!(
                r#"<circle cx="{x}" cy="{y}" r="3.5" fill="{colour}"/>"#
            ));
        }
        svg.push(format!(
            r#"<polyline points="{path}" fill="none" stroke="{colour}" stroke-width="2"/>"#
        ));
    }
    svg.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::{Section, figure};

    #[test]
    fn a_curve_has_a_point_for_each_rate_that_its_product_reached_in_all_rounds() {
        let mut report = Report::on(2);
        let plan = crate::plan::all();
        assert_eq!(draw(&report, &plan), None);
        let mut section = Section::new("latency-curve", &[]);
        for (product, share, rate, p99_us) in [
            (Product::Highwater, 0.25, 100.0, 100.0),
            (Product::Highwater, 2.0, 300.0, 1000.0),
            (Product::Kafka, 0.25, 100.0, 10_000.0),
            (Product::Kafka, 0.25, 100.0, 10_000.0),
            (Product::Kafka, 2.0, 300.0, 10_000.0),
        ] {
            let rate = figure(figure_at(RATE, share), "1/s", rate);
            section.add(
                product,
                vec![rate, figure(figure_at("p99", share), "µs", p99_us)],
            );
        }
        report.push(section);
        // The axes span 100 to 1,000 requests per second, and 0.1 to 100 ms.
        let svg = draw(&report, &plan).unwrap();
        assert!(
            svg.contains(r##""0,180 110,120 " fill="none" stroke="#0b6bcb""##),
            "{svg}"
        );
        assert!(
            svg.contains(r##""0,60 " fill="none" stroke="#c2570c""##),
            "{svg}"
        );
        assert!(!svg.contains("Three brokers"));
    }
}
