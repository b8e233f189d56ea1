//! The feature levels that `storage format` is asked for. A new cluster always starts with the highest supported ones.

use clap::Args;
use highwater_controller::supported_features;
use highwater_replication::cluster::image::METADATA_VERSION_FEATURE;
use highwater_tools::releases;

/// Its level follows from the kind of quorum, and is no record of the metadata.
const KRAFT_VERSION: &str = "kraft.version";

#[derive(Debug, Args)]
pub(super) struct LevelArguments {
    /// The release of Apache Kafka whose metadata version is wanted; an older one is raised, with a warning
    #[arg(long, short, value_name = "VERSION")]
    release_version: Option<String>,

    /// The level that a feature must start with
    #[arg(long, short, value_name = "FEATURE=LEVEL")]
    feature: Vec<String>,
}

impl LevelArguments {
    /// Refuses levels that the cluster will not have. Returns the name of the metadata version that is asked for.
    pub(super) fn check(&self, is_dynamic_quorum: bool) -> Result<&'static str, String> {
        let mut version = match &self.release_version {
            Some(release) => releases::metadata_version(release)?,
            None => initial_level(METADATA_VERSION_FEATURE),
        };
        for text in &self.feature {
            match releases::parse_level(text)? {
                (METADATA_VERSION_FEATURE, _) if self.release_version.is_some() => {
                    return Err(format!(
                        "Use --release-version instead of --feature {METADATA_VERSION_FEATURE}=X to avoid ambiguity."
                    ));
                }
                (METADATA_VERSION_FEATURE, level) => version = level,
                (KRAFT_VERSION, level) if level == i16::from(is_dynamic_quorum) => {}
                (KRAFT_VERSION, level) => {
                    return Err(format!(
                        "Cannot set kraft.version to {level}: it is 1 with --standalone, --initial-controllers or \
                         --no-initial-controllers and no controller.quorum.voters, and 0 otherwise."
                    ));
                }
                (name, level) => check_level(name, level)?,
            }
        }
        releases::metadata_version_name(version)
    }
}

fn check_level(name: &str, level: i16) -> Result<(), String> {
    let mut known: Vec<_> = releases::default_levels(0).map(|(name, _)| name).collect();
    if !known.contains(&name) {
        known.sort_unstable();
        let known = known.join(", ");
        return Err(format!(
            "Unsupported feature: {name}. Supported features are: {known}"
        ));
    }
    match initial_level(name) {
        initial if initial == level => Ok(()),
        0 => Err(format!(
            "Cannot set {name} to {level}: only level 0 is supported."
        )),
        initial => Err(format!(
            "Cannot set {name} to {level}: a new cluster starts at level {initial}, which kafka-features.sh can change."
        )),
    }
}

fn initial_level(name: &str) -> i16 {
    let feature = supported_features()
        .into_iter()
        .find(|feature| feature.name == name);
    feature.map_or(0, |feature| feature.max_supported_version)
}

/// The name of the metadata version of a new cluster.
pub(super) fn initial_version() -> Result<&'static str, String> {
    releases::metadata_version_name(initial_level(METADATA_VERSION_FEATURE))
}

/// The levels of a new cluster, as Kafka prints them.
pub(super) fn bootstrap_metadata() -> String {
    let mut records = Vec::new();
    for feature in supported_features() {
        if feature.name != KRAFT_VERSION {
            records.push(format!(
                "ApiMessageAndVersion(FeatureLevelRecord(name='{}', featureLevel={}) at version 0)",
                feature.name, feature.max_supported_version
            ));
        }
    }
    format!(
        "BootstrapMetadata(records=[{}], metadataVersionLevel={}, source=format command)",
        records.join(", "),
        initial_level(METADATA_VERSION_FEATURE)
    )
}
