//! Writing metric families.

use std::fmt;
use std::time::Duration;

use prometheus_client::encoding::{
    DescriptorEncoder, EncodeCounterValue, EncodeGaugeValue, MetricEncoder, NoLabelSet,
};
use prometheus_client::metrics::MetricType;

use super::confluent;

/// Labels of one sample. The values may be any text.
pub(super) type Labels<'a, const N: usize> = [(&'static str, &'a str); N];

/// A distribution: its sum, and how many fall into each bucket (upper bound, count).
pub(super) type Histogram = (f64, Vec<(f64, u64)>);

/// Where the families of one scrape go.
pub(super) struct Families<'a> {
    encoder: DescriptorEncoder<'a>,
    /// Whether a family that [`confluent`] has a name for is written under that one too.
    pub(super) has_confluent_names: bool,
}

impl<'a> Families<'a> {
    pub(super) fn new(encoder: DescriptorEncoder<'a>, has_confluent_names: bool) -> Self {
        Families {
            encoder,
            has_confluent_names,
        }
    }

    fn begin<'s>(
        &'s mut self,
        name: &'s str,
        help: &str,
        kind: MetricType,
    ) -> Result<MetricEncoder<'s>, fmt::Error> {
        self.encoder.encode_descriptor(name, help, None, kind)
    }

    fn second_name(&self, name: &str) -> Option<String> {
        self.has_confluent_names
            .then(|| confluent::name_of(name))
            .flatten()
    }

    /// Samples whose name is exactly `name`.
    fn plain<'l, const N: usize, V: EncodeGaugeValue>(
        &mut self,
        name: &str,
        help: &str,
        kind: MetricType,
        samples: impl IntoIterator<Item = (Labels<'l, N>, V)>,
    ) -> fmt::Result {
        let mut encoder = self.begin(name, help, kind)?;
        for (labels, value) in samples {
            match N {
                0 => encoder.encode_gauge(&value)?,
                _ => encoder.encode_family(&labels)?.encode_gauge(&value)?,
            }
        }
        Ok(())
    }

    /// Samples whose name is exactly `name`, and whose type OpenMetrics cannot express under that name.
    pub(super) fn untyped<'l, const N: usize, V: EncodeGaugeValue>(
        &mut self,
        name: &str,
        help: &str,
        samples: impl IntoIterator<Item = (Labels<'l, N>, V)>,
    ) -> fmt::Result {
        self.plain(name, help, MetricType::Unknown, samples)
    }

    /// A count that only grows, without labels; `_total` is added to its name.
    pub(super) fn counter<V: EncodeCounterValue + EncodeGaugeValue + Copy>(
        &mut self,
        name: &str,
        help: &str,
        value: V,
    ) -> fmt::Result {
        self.counters(name, help, [([], value)])
    }

    /// A value that goes up and down, without labels.
    pub(super) fn gauge<V: EncodeGaugeValue + Copy>(
        &mut self,
        name: &str,
        help: &str,
        value: V,
    ) -> fmt::Result {
        self.gauges(name, help, [([], value)])
    }

    /// The longest and the average time that a coordinator took to load a partition of its `topic`.
    pub(super) fn load_times(
        &mut self,
        prefix: &str,
        topic: &str,
        max: Duration,
        average: Duration,
    ) -> fmt::Result {
        let help = format!("Time in milliseconds taken to load a partition of {topic}.");
        for (kind, time) in [("max", max), ("avg", average)] {
            let name = format!("{prefix}_partition_load_time_{kind}");
            self.gauge(&name, &help, time.as_secs_f64() * 1_000.0)?;
        }
        Ok(())
    }

    /// Facts that do not change; `_info` is added to its name.
    pub(super) fn info<const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        labels: Labels<'_, N>,
    ) -> fmt::Result {
        self.begin(name, help, MetricType::Info)?
            .encode_info(&labels)
    }

    /// Counts that only grow, one for each set of labels; `_total` is added to their name.
    pub(super) fn counters<'l, const N: usize, V: EncodeCounterValue + EncodeGaugeValue + Copy>(
        &mut self,
        name: &str,
        help: &str,
        samples: impl IntoIterator<Item = (Labels<'l, N>, V)>,
    ) -> fmt::Result {
        self.counter_list(name, help, &Vec::from_iter(samples))
    }

    fn counter_list<const N: usize, V: EncodeCounterValue + EncodeGaugeValue + Copy>(
        &mut self,
        name: &str,
        help: &str,
        samples: &[(Labels<'_, N>, V)],
    ) -> fmt::Result {
        if let Some(second) = self.second_name(name) {
            self.untyped(&second, help, samples.iter().copied())?;
            // The family of a counter is named without `_total`, and no two families may have one name.
            if second == name {
                return self.untyped(&format!("{name}_total"), help, samples.iter().copied());
            }
        }
        let mut encoder = self.begin(name, help, MetricType::Counter)?;
        for (labels, value) in samples {
            match N {
                0 => encoder.encode_counter::<NoLabelSet, V, u64>(value, None)?,
                _ => (encoder.encode_family(labels)?)
                    .encode_counter::<NoLabelSet, V, u64>(value, None)?,
            }
        }
        Ok(())
    }

    /// Values that go up and down, one for each set of labels.
    pub(super) fn gauges<'l, const N: usize, V: EncodeGaugeValue + Copy>(
        &mut self,
        name: &str,
        help: &str,
        samples: impl IntoIterator<Item = (Labels<'l, N>, V)>,
    ) -> fmt::Result {
        self.gauge_list(name, help, &Vec::from_iter(samples))
    }

    fn gauge_list<const N: usize, V: EncodeGaugeValue + Copy>(
        &mut self,
        name: &str,
        help: &str,
        samples: &[(Labels<'_, N>, V)],
    ) -> fmt::Result {
        let second = self.second_name(name);
        for name in [name].into_iter().chain(second.as_deref()) {
            self.plain(name, help, MetricType::Gauge, samples.iter().copied())?;
        }
        Ok(())
    }

    /// Distributions, one for each value of a label.
    pub(super) fn histograms(
        &mut self,
        name: &str,
        help: &str,
        label: &'static str,
        samples: &[(&str, Histogram)],
    ) -> fmt::Result {
        let mut encoder = self.begin(name, help, MetricType::Histogram)?;
        for (value, (sum, buckets)) in samples {
            encoder
                .encode_family(&[(label, *value)])?
                .encode_histogram::<NoLabelSet>(*sum, total(buckets), buckets, None)?;
        }
        Ok(())
    }

    /// The samples of [`histograms`](Self::histograms) without a type, which leaves `name` itself to another family.
    pub(super) fn untyped_histograms(
        &mut self,
        name: &str,
        help: &str,
        label: &'static str,
        samples: &[(&str, Histogram)],
    ) -> fmt::Result {
        let sums = samples
            .iter()
            .map(|(value, (sum, _))| ([(label, *value)], *sum));
        self.untyped(&format!("{name}_sum"), help, sums)?;
        let counts = samples
            .iter()
            .map(|(value, (_, buckets))| ([(label, *value)], total(buckets)));
        self.untyped(&format!("{name}_count"), help, counts)?;
        let mut rows = Vec::new();
        for (value, (_, buckets)) in samples {
            for (index, (bound, _)) in buckets.iter().enumerate() {
                let bound = if *bound == f64::INFINITY {
                    "+Inf".to_owned()
                } else {
                    bound.to_string()
                };
                rows.push((bound, *value, total(&buckets[..=index])));
            }
        }
        let rows = rows
            .iter()
            .map(|(bound, value, count)| ([("le", bound.as_str()), (label, *value)], *count));
        self.untyped(&format!("{name}_bucket"), help, rows)
    }
}

fn total(buckets: &[(f64, u64)]) -> u64 {
    buckets.iter().map(|(_, count)| count).sum()
}

/// A count as the value of a gauge.
pub(super) fn number(count: impl TryInto<i64>) -> i64 {
    count.try_into().unwrap_or(i64::MAX)
}
