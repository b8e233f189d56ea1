//! Requests, their times and their errors.

use std::fmt;
use std::sync::atomic::Ordering::Relaxed;

use highwater_network::{ApiCounters, NetworkMetrics, Stages, TIME_BUCKETS};
use highwater_wire::{API_KEYS, Api, kafka_names};

use super::families::{Families, Histogram};
use super::recent::Recent;

const TOTAL_TIME: &str = "kafka_network_requestmetrics_totaltimems";
const TOTAL_TIME_HELP: &str =
    "Milliseconds from a request's arrival to its response being handed to the socket, by API.";
/// The quantiles that Kafka has, as the JMX exporter writes them.
const QUANTILES: [(&str, f64); 6] = [
    ("0.50", 0.5),
    ("0.75", 0.75),
    ("0.95", 0.95),
    ("0.98", 0.98),
    ("0.99", 0.99),
    ("0.999", 0.999),
];

/// The requests that one value of the label `request` stands for.
struct Requests<'a> {
    name: String,
    counters: &'a ApiCounters,
    stages: Option<&'a Stages>,
}

pub(super) fn encode(
    families: &mut Families<'_>,
    metrics: &NetworkMetrics,
    recent: &mut Recent<'_>,
) -> fmt::Result {
    let mut all = Vec::from_iter((0..API_KEYS as i16).filter_map(|key| {
        Some(Requests {
            counters: metrics
                .api(key)
                .filter(|api| api.requests.load(Relaxed) > 0)?,
            name: api_name(key)?,
            stages: metrics.stages(key),
        })
    }));
    let api_count = all.len();
    for (name, of_followers) in [("FetchConsumer", false), ("FetchFollower", true)] {
        all.push(Requests {
            name: name.to_owned(),
            counters: metrics.fetches(of_followers),
            stages: metrics.fetch_stages(of_followers),
        });
    }
    // The two kinds of fetches have families of their own, so that a sum over the APIs counts no fetch twice.
    let (apis, fetches) = all.split_at(api_count);
    families.counters(
        "kafka_network_requestmetrics_requests",
        "Requests, by API.",
        counts(apis),
    )?;
    families.counters(
        "highwater_fetch_requests",
        "Completed fetch requests from consumers and from followers.",
        counts(fetches),
    )?;
    families.histograms(
        "highwater_fetch_time_ms",
        "Milliseconds from a fetch's arrival to its response being handed to the socket.",
        "request",
        &times(fetches),
    )?;
    if families.has_confluent_names {
        families.untyped_histograms(TOTAL_TIME, TOTAL_TIME_HELP, "request", &times(apis))?;
        for_confluent(families, &all, recent)?;
    } else {
        families.histograms(TOTAL_TIME, TOTAL_TIME_HELP, "request", &times(apis))?;
    }
    let errors: Vec<(String, String, u64)> = metrics
        .errors()
        .filter_map(|(key, code, count)| Some((api_name(key)?, error_name(code), count)))
        .collect();
    families.counters(
        "kafka_network_requestmetrics_errors",
        "Errors in responses, by API and error.",
        errors.iter().map(|(request, error, count)| {
            (
                [("request", request.as_str()), ("error", error.as_str())],
                *count,
            )
        }),
    )
}

fn counts<'a>(
    all: &'a [Requests<'_>],
) -> impl Iterator<Item = ([(&'static str, &'a str); 1], u64)> {
    all.iter().map(|each| {
        (
            [("request", each.name.as_str())],
            each.counters.requests.load(Relaxed),
        )
    })
}

fn times<'a>(all: &'a [Requests<'_>]) -> Vec<(&'a str, Histogram)> {
    let histogram = |counters: &ApiCounters| {
        let buckets = counters
            .time_buckets
            .iter()
            .enumerate()
            .map(|(index, count)| {
                let bound = if index + 1 == TIME_BUCKETS {
                    f64::INFINITY
                } else {
                    bucket_end_ms(index)
                };
                (bound, count.load(Relaxed))
            });
        (
            counters.total_time_us.load(Relaxed) as f64 / 1_000.0,
            buckets.collect(),
        )
    };
    Vec::from_iter(
        all.iter()
            .map(|each| (each.name.as_str(), histogram(each.counters))),
    )
}

/// Counts and quantiles as Kafka has them: a fetch is counted as `Fetch`, and also as that of a consumer or follower.
fn for_confluent(
    families: &mut Families<'_>,
    all: &[Requests<'_>],
    recent: &mut Recent<'_>,
) -> fmt::Result {
    families.untyped(
        "kafka_network_requestmetrics_requestspersec",
        "Requests, by API.",
        counts(all),
    )?;
    type Part = for<'a> fn(&Requests<'a>) -> Option<&'a ApiCounters>;
    let parts: [(&str, &str, Part); 3] = [
        (TOTAL_TIME, TOTAL_TIME_HELP, |each| Some(each.counters)),
        (
            "kafka_network_requestmetrics_localtimems",
            "Milliseconds from a request's arrival until it is handled or begins to wait.",
            |each| Some(&each.stages?.local),
        ),
        (
            "kafka_network_requestmetrics_remotetimems",
            "Milliseconds that a request waits for replicas, records, other nodes or earlier responses.",
            |each| Some(&each.stages?.remote),
        ),
    ];
    for (name, help, part) in parts {
        let mut samples = Vec::new();
        for (request, counters) in all
            .iter()
            .filter_map(|each| Some((each.name.as_str(), part(each)?)))
        {
            let buckets = std::array::from_fn(|index| {
                recent.gain(
                    &format!("{name} {request} {index}"),
                    counters.time_buckets[index].load(Relaxed),
                )
            });
            samples.extend(QUANTILES.map(|(label, share)| {
                (
                    [("request", request), ("quantile", label)],
                    quantile_ms(&buckets, share),
                )
            }));
        }
        families.gauges(name, help, samples)?;
    }
    Ok(())
}

/// The time in milliseconds that the requests of a bucket stay below.
fn bucket_end_ms(index: usize) -> f64 {
    (1_u64 << index) as f64 / 1_000.0
}

/// The time that `share` of the requests stay below, if those of a bucket are spread evenly over it. As in Kafka, it is
/// 0 without requests.
fn quantile_ms(buckets: &[u64; TIME_BUCKETS], share: f64) -> f64 {
    let mut rank = share * buckets.iter().sum::<u64>() as f64;
    for (index, count) in buckets.iter().map(|count| *count as f64).enumerate() {
        if count > 0.0 && rank <= count {
            let start = index.checked_sub(1).map_or(0.0, bucket_end_ms);
            return start + (bucket_end_ms(index) - start) * rank / count;
        }
        rank -= count;
    }
    0.0
}

fn api_name(key: i16) -> Option<String> {
    Api::of(key).map(|api| api.name().to_owned())
}

/// Kafka's name of an error, `UNKNOWN_TOPIC_OR_PARTITION`; of one that has none, its number.
fn error_name(code: i16) -> String {
    kafka_names::error_name(code).unwrap_or_else(|| code.to_string())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use highwater_wire::CloseReason;
    use prometheus_client::collector::Collector;
    use prometheus_client::encoding::{DescriptorEncoder, text};
    use prometheus_client::registry::Registry;

    use super::*;
    use crate::metrics::recent::History;

    #[derive(Debug)]
    struct NetworkCollector(NetworkMetrics, bool);

    impl Collector for NetworkCollector {
        fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
            let (families, mut history) = (&mut Families::new(encoder, self.1), History::default());
            super::encode(families, &self.0, &mut history.until(1))?;
            crate::metrics::connections::encode(families, &self.0, &mut history.until(1))
        }
    }

    #[test]
    fn errors_have_kafkas_names() {
        assert_eq!(error_name(3), "UNKNOWN_TOPIC_OR_PARTITION");
        assert_eq!(error_name(-1), "UNKNOWN_SERVER_ERROR");
        assert_eq!(error_name(12_345), "12345");
    }

    #[test]
    fn a_quantile_lies_in_the_bucket_of_its_rank() {
        let mut buckets = [0; TIME_BUCKETS];
        assert_eq!(quantile_ms(&buckets, 0.5), 0.0);
        (buckets[11], buckets[20]) = (100, 100);
        assert_eq!(quantile_ms(&buckets, 0.25), 1.536);
        assert_eq!(quantile_ms(&buckets, 0.5), 2.048);
        assert_eq!(quantile_ms(&buckets, 1.0), 1048.576);
    }

    fn page(has_confluent_names: bool) -> String {
        let metrics = NetworkMetrics::default();
        metrics.count_request(0);
        metrics.count_request(0);
        metrics.record_request_time(0, Duration::from_micros(3));
        metrics.record_request_time(0, Duration::from_secs(100));
        metrics.count_error(0, 3);
        metrics.count_refused(CloseReason::UnknownApi);
        metrics.bytes_in.fetch_add(7, Relaxed);
        let mut registry = Registry::default();
        registry.register_collector(Box::new(NetworkCollector(metrics, has_confluent_names)));
        let mut page = String::new();
        text::encode(&mut page, &registry).expect("encoded");
        page
    }

    #[test]
    fn confluents_names_change_no_other_sample() {
        let (plain, with_more) = (page(false), page(true));
        for line in plain.lines().filter(|line| !line.starts_with('#')) {
            assert!(with_more.lines().any(|found| found == line), "{line}");
        }
    }

    #[test]
    fn counts_are_written_by_api_error_and_reason() {
        let page = page(false);
        for line in [
            "kafka_network_requestmetrics_requests_total{request=\"Produce\"} 2",
            "kafka_network_requestmetrics_errors_total{request=\"Produce\",error=\"UNKNOWN_TOPIC_OR_PARTITION\"} 1",
            "highwater_network_refused_total{reason=\"unknown_api\"} 1",
            "highwater_network_refused_total{reason=\"idle\"} 0",
            "kafka_server_socket_server_metrics_incoming_byte_total 7",
            "kafka_network_requestmetrics_totaltimems_count{request=\"Produce\"} 2",
            "kafka_network_requestmetrics_totaltimems_bucket{le=\"0.002\",request=\"Produce\"} 0",
            "kafka_network_requestmetrics_totaltimems_bucket{le=\"0.004\",request=\"Produce\"} 1",
            "kafka_network_requestmetrics_totaltimems_bucket{le=\"+Inf\",request=\"Produce\"} 2",
            "# EOF",
        ] {
            assert!(
                page.lines().any(|found| found == line),
                "{line} is missing:\n{page}"
            );
        }
        assert!(
            !page.contains("\"Fetch\""),
            "what was never asked for is left out"
        );
    }
}
