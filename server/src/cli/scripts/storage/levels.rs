//! The feature levels that `storage format` is asked for. By default a new cluster has the highest supported ones.

use anyhow::{Result, bail};
use clap::Args;
use highwater_controller::{InitialFeatures, KRAFT_VERSION_FEATURE, supported_features};
use highwater_replication::cluster::features::ADDED_FEATURES;
use highwater_replication::cluster::image::METADATA_VERSION_FEATURE;
use highwater_tools::releases;

#[derive(Debug, Args)]
pub(super) struct LevelArguments {
    /// The Apache Kafka release whose metadata version to use; a version that is too old is raised, with a warning
    #[arg(long, short, value_name = "VERSION")]
    release_version: Option<String>,

    /// The initial level of a feature
    #[arg(long, short, value_name = "FEATURE=LEVEL")]
    feature: Vec<String>,
}

impl LevelArguments {
    /// Refuses levels that the cluster cannot have. Returns the name of the metadata version that is asked for, and
    /// the levels of other features that differ from the default.
    pub(super) fn check(&self, is_dynamic_quorum: bool) -> Result<(&'static str, InitialFeatures)> {
        let mut chosen = InitialFeatures::default();
        let mut version = match &self.release_version {
            Some(release) => releases::metadata_version(release)?,
            None => initial_level(METADATA_VERSION_FEATURE),
        };
        for text in &self.feature {
            match releases::parse_level(text)? {
                (METADATA_VERSION_FEATURE, _) if self.release_version.is_some() => {
                    bail!(
                        "Use --release-version instead of --feature {METADATA_VERSION_FEATURE}=X to avoid ambiguity."
                    );
                }
                (METADATA_VERSION_FEATURE, level) => version = level,
                (KRAFT_VERSION_FEATURE, level) if level == i16::from(is_dynamic_quorum) => {}
                (KRAFT_VERSION_FEATURE, level) => {
                    bail!(
                        "Cannot set kraft.version to {level}: it is 1 with --standalone, --initial-controllers or \
                         --no-initial-controllers and no controller.quorum.voters, and 0 otherwise."
                    );
                }
                (name, level) => {
                    check_level(name, level)?;
                    chosen.0.insert(name.to_owned(), level);
                }
            }
        }
        for (name, level) in releases::default_levels(version) {
            if ADDED_FEATURES.contains(&name) {
                chosen.0.entry(name.to_owned()).or_insert(level);
            }
        }
        chosen.0.retain(|name, level| *level != initial_level(name));
        Ok((releases::metadata_version_name(version)?, chosen))
    }
}

fn check_level(name: &str, level: i16) -> Result<()> {
    let mut known: Vec<_> = releases::default_levels(0).map(|(name, _)| name).collect();
    if !known.contains(&name) {
        known.sort();
        let known = known.join(", ");
        bail!("Unsupported feature: {name}. Supported features are: {known}");
    }
    match initial_level(name) {
        highest if (0..=highest).contains(&level) => Ok(()),
        _ => bail!("No feature:{name} with feature level {level}"),
    }
}

fn initial_level(name: &str) -> i16 {
    let feature = supported_features()
        .into_iter()
        .find(|feature| feature.name == name);
    feature.map_or(0, |feature| feature.max_supported_version)
}

/// The name of the metadata version of a new cluster.
pub(super) fn initial_version() -> Result<&'static str> {
    releases::metadata_version_name(initial_level(METADATA_VERSION_FEATURE))
}

/// The levels of a new cluster, as Kafka prints them.
pub(super) fn bootstrap_metadata(chosen: &InitialFeatures) -> String {
    let mut records = Vec::new();
    for feature in supported_features() {
        let level = *chosen
            .0
            .get(&feature.name)
            .unwrap_or(&feature.max_supported_version);
        if feature.name != KRAFT_VERSION_FEATURE && level > 0 {
            records.push(format!(
                "ApiMessageAndVersion(FeatureLevelRecord(name='{}', featureLevel={}) at version 0)",
                feature.name, level
            ));
        }
    }
    format!(
        "BootstrapMetadata(records=[{}], metadataVersionLevel={}, source=format command)",
        records.join(", "),
        initial_level(METADATA_VERSION_FEATURE)
    )
}
