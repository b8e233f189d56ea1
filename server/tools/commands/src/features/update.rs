//! `features upgrade`, `downgrade` and `disable`.

use std::collections::BTreeMap;
use std::io::Write;

use anyhow::{Result, bail};
use clap::Args;
use highwater_cluster::image::METADATA_VERSION_FEATURE;
use highwater_cluster_client::admin::{Cluster, KafkaError, REQUEST_TIMEOUT_MS};
use highwater_wire::strings::text;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::update_features_request::FeatureUpdateKey;
use kafka_protocol::messages::{UpdateFeaturesRequest, UpdateFeaturesResponse};

use crate::releases;

// The protocol's upgrade types.
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;
const UNSAFE_DOWNGRADE: i8 = 3;

/// The options that name the new levels.
#[derive(Debug, Default, Args)]
pub(super) struct Levels {
    /// Deprecated: the new metadata version, such as 4.0-IV3
    #[arg(long, value_name = "VERSION")]
    metadata: Option<String>,

    /// Give all features the levels of this release of Apache Kafka
    #[arg(long, value_name = "VERSION")]
    release_version: Option<String>,

    /// A feature and its new level
    #[arg(long, value_name = "FEATURE=LEVEL")]
    feature: Vec<String>,

    /// Validate the change without applying it
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    Upgrade,
    Downgrade { is_unsafe: bool },
    Disable { is_unsafe: bool },
}

impl Operation {
    fn verb(self) -> &'static str {
        match self {
            Self::Upgrade => "upgrade",
            Self::Downgrade { .. } => "downgrade",
            Self::Disable { .. } => "disable",
        }
    }

    fn upgrade_type(self) -> i8 {
        match self {
            Self::Upgrade => UPGRADE,
            Self::Downgrade { is_unsafe } | Self::Disable { is_unsafe } => {
                if is_unsafe {
                    UNSAFE_DOWNGRADE
                } else {
                    SAFE_DOWNGRADE
                }
            }
        }
    }
}

impl Levels {
    /// Level 0 for these features.
    pub(super) fn disabled(names: &[String], dry_run: bool) -> Self {
        Self {
            feature: names.iter().map(|name| format!("{name}=0")).collect(),
            dry_run,
            ..Self::default()
        }
    }

    fn by_feature(&self, operation: Operation) -> Result<BTreeMap<&str, i16>> {
        let is_possible = |level: i16| level > 0 || operation != Operation::Upgrade;
        let mut levels = BTreeMap::new();
        if let Some(release) = &self.release_version {
            if self.metadata.is_some() || !self.feature.is_empty() {
                bail!("Can not specify `release-version` with other feature flags.");
            }
            let version = releases::metadata_version(release)?;
            levels.insert(METADATA_VERSION_FEATURE, version);
            for (name, level) in releases::default_levels(version) {
                if is_possible(level) {
                    levels.insert(name, level);
                }
            }
        }
        if let Some(release) = &self.metadata {
            let version = releases::metadata_version(release)?;
            levels.insert(METADATA_VERSION_FEATURE, version);
        }
        for text in &self.feature {
            let (name, level) = releases::parse_level(text)?;
            if level < 0 {
                bail!("Cannot specify a negative version level.");
            }
            if !is_possible(level) {
                bail!(
                    "The upgradeType flag should be set to SAFE_DOWNGRADE or UNSAFE_DOWNGRADE when the provided \
                     maxVersionLevel:{level} is < 1."
                );
            }
            if levels.insert(name, level).is_some() {
                bail!("Feature {name} was specified more than once.");
            }
        }
        if levels.is_empty() {
            let verb = operation.verb();
            bail!("You must specify at least one feature to {verb}");
        }
        Ok(levels)
    }
}

/// Sends the change and prints a line for each feature.
pub(super) async fn update(
    cluster: &Cluster,
    operation: Operation,
    options: &Levels,
    out: &mut dyn Write,
) -> Result<()> {
    if options.metadata.is_some() && options.release_version.is_none() {
        writeln!(
            out,
            " `metadata` flag is deprecated and may be removed in a future release."
        )?;
    }
    let levels = options.by_feature(operation)?;
    let updates = levels.iter().map(|(name, level)| {
        FeatureUpdateKey::default()
            .with_feature(text(name))
            .with_max_version_level(*level)
            .with_upgrade_type(operation.upgrade_type())
    });
    let request = UpdateFeaturesRequest::default()
        .with_timeout_ms(REQUEST_TIMEOUT_MS)
        .with_feature_updates(updates.collect())
        .with_validate_only(options.dry_run);
    let attempt = async || {
        let response = cluster.call_controller("updateFeatures", &request).await?;
        if response.error_code == ResponseError::NotController.code() {
            Err(KafkaError::new(response.error_code, None))
        } else {
            Ok(response)
        }
    };
    let response = cluster.retry("updateFeatures", attempt).await?;

    let verb = operation.verb();
    let (was, could) = if options.dry_run {
        ("can be", "Can")
    } else {
        ("was", "Could")
    };
    let mut failures = 0;
    for (name, level) in &levels {
        let to = match operation {
            Operation::Disable { .. } => String::new(),
            _ => format!(" to {level}"),
        };
        match outcome(&response, name) {
            Ok(()) => writeln!(out, "{name} {was} {verb}d{to}.")?,
            Err(error) => {
                failures += 1;
                writeln!(out, "{could} not {verb} {name}{to}. {}", error.message)?;
            }
        }
    }
    match failures {
        0 => Ok(()),
        _ => bail!("{failures} out of {} operation(s) failed.", levels.len()),
    }
}

/// Before version 2 a response has a result for each feature.
fn outcome(response: &UpdateFeaturesResponse, feature: &str) -> Result<(), KafkaError> {
    KafkaError::check(response.error_code, response.error_message.as_deref())?;
    let results = response.results.iter();
    results
        .filter(|result| result.feature.as_str() == feature)
        .try_for_each(|result| {
            KafkaError::check(result.error_code, result.error_message.as_deref())
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upgrade_to_a_release_leaves_out_what_is_off_in_it() {
        let levels = Levels {
            release_version: Some("3.9".into()),
            ..Levels::default()
        };
        let expected = [("kraft.version", 1), ("metadata.version", 21)];
        assert_eq!(
            levels.by_feature(Operation::Upgrade).unwrap(),
            expected.into()
        );
        let down = levels.by_feature(Operation::Downgrade { is_unsafe: false });
        assert_eq!(down.unwrap()["group.version"], 0);
    }

    #[test]
    fn levels_that_make_no_sense_are_not_sent() {
        for (features, reason) in [
            ("", "at least one"),
            ("a=0", "is < 1"),
            ("a=-1", "negative"),
            ("a=1 a=2", "more than once"),
        ] {
            let levels = Levels {
                feature: features.split_whitespace().map(str::to_owned).collect(),
                ..Levels::default()
            };
            let error = levels.by_feature(Operation::Upgrade).unwrap_err();
            assert!(error.to_string().contains(reason), "{error}");
        }
    }
}
