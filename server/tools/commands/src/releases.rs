//! Apache Kafka's releases and the levels of their features, for `features` and `storage`. Errors are Kafka's sentences.

use anyhow::{Context as _, Result, anyhow, bail};
use highwater_cluster::image::{ELR_FEATURE, METADATA_VERSION_FEATURE};

/// The level of the first of `METADATA_VERSIONS`; the others follow without gaps.
const FIRST_LEVEL: i16 = 7;
const METADATA_VERSIONS: &[&str] = &[
    "3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1", "3.6-IV2",
    "3.7-IV0", "3.7-IV1", "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0", "4.0-IV0",
    "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0", "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0",
    "4.4-IV0", "4.4-IV1", LATEST,
];

/// The newest stable metadata version.
pub const LATEST: &str = "4.4-IV2";

/// The other features, with the metadata version from which each level (1, 2 ...) is the default.
const FEATURES: &[(&str, &[i16])] = &[
    ("kraft.version", &[21]),
    ("transaction.version", &[24, 24]),
    ("group.version", &[22]),
    (ELR_FEATURE, &[26]),
    ("share.version", &[28, 31]),
    ("streams.version", &[29]),
];

/// The metadata version that eligible leader replicas need; no other feature depends on one.
const ELR_REQUIRES: i16 = 23;

fn metadata_versions() -> impl Iterator<Item = (i16, &'static str)> {
    (FIRST_LEVEL..).zip(METADATA_VERSIONS.iter().copied())
}

/// The name of a level of `metadata.version`.
///
/// # Errors
/// When there is no such level.
pub fn metadata_version_name(level: i16) -> Result<&'static str> {
    metadata_versions()
        .find_map(|(known, name)| (known == level).then_some(name))
        .with_context(|| format!("Unknown metadata.version {level}"))
}

/// The level of a version such as `3.7-IV1`. For `3.7` or `3.7.1`, the last level of that release.
///
/// # Errors
/// When there is no such release.
pub fn metadata_version(release: &str) -> Result<i16> {
    let wanted = release.split('.').take(2).collect::<Vec<_>>().join(".");
    let prefix = format!("{wanted}-");
    metadata_versions()
        .filter(|(_, name)| *name == wanted || name.starts_with(&prefix))
        .map(|(level, _)| level)
        .max()
        .with_context(|| {
            let known = METADATA_VERSIONS.join(", ");
            format!("Unknown metadata.version '{release}'. Supported metadata.version are: {known}")
        })
}

/// The levels of the other features that go with a metadata version.
pub fn default_levels(metadata_version: i16) -> impl Iterator<Item = (&'static str, i16)> {
    FEATURES.iter().map(move |(name, since)| {
        let reached = since
            .iter()
            .map(|since| i16::from(*since <= metadata_version));
        (*name, reached.sum())
    })
}

/// Reads `feature=level`.
///
/// # Errors
/// When `text` does not have that form.
pub fn parse_level(text: &str) -> Result<(&str, i16)> {
    let refuse = |reason: &str| anyhow!("Can't parse feature=level string {text}: {reason}.");
    let (name, level) = text
        .split_once('=')
        .ok_or_else(|| refuse("equals sign not found"))?;
    let level = level.trim();
    match level.parse() {
        Ok(level) => Ok((name.trim(), level)),
        Err(_) => Err(refuse(&format!("unable to parse {level} as a short"))),
    }
}

/// The output of `version-mapping`.
///
/// # Errors
/// When there is no such release.
pub fn version_mapping(release: &str) -> Result<String> {
    let level = metadata_version(release)?;
    let mut lines = vec![format!("{METADATA_VERSION_FEATURE}={level} ({release})")];
    lines.extend(default_levels(level).map(|(name, level)| format!("{name}={level}")));
    Ok(lines.join("\n"))
}

/// The output of `feature-dependencies` for one `feature=level`.
///
/// # Errors
/// When there is no such feature or level.
pub fn dependencies(feature: &str) -> Result<String> {
    let (name, level) = parse_level(feature)?;
    let named = |level| {
        metadata_version_name(level)
            .map(|name| format!("{METADATA_VERSION_FEATURE}={level} ({name})"))
    };
    if name == METADATA_VERSION_FEATURE {
        return Ok(format!("{} has no dependencies.", named(level)?));
    }
    let (_, highest) = default_levels(i16::MAX)
        .find(|(known, _)| *known == name)
        .with_context(|| format!("Unknown feature: {name}"))?;
    if !(0..=highest).contains(&level) {
        bail!("No feature:{name} with feature level {level}");
    }
    Ok(if name == ELR_FEATURE && level > 0 {
        format!("{name}={level} requires:\n    {}", named(ELR_REQUIRES)?)
    } else {
        format!("{name}={level} has no dependencies.")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_stands_for_its_last_metadata_version() {
        for (release, level) in [("3.7-IV1", 16), ("3.7", 19), ("3.7.1", 19), (LATEST, 33)] {
            assert_eq!(metadata_version(release).unwrap(), level);
        }
        for unknown in ["", "3", "3.7-IV", "9.9"] {
            assert!(metadata_version(unknown).is_err(), "{unknown}");
        }
        assert_eq!(
            version_mapping("4.0").unwrap(),
            "metadata.version=25 (4.0)\nkraft.version=1\ntransaction.version=2\ngroup.version=1\n\
             eligible.leader.replicas.version=0\nshare.version=0\nstreams.version=0"
        );
    }

    #[test]
    fn only_known_levels_have_dependencies() {
        assert_eq!(
            dependencies("eligible.leader.replicas.version=1").unwrap(),
            "eligible.leader.replicas.version=1 requires:\n    metadata.version=23 (4.0-IV1)"
        );
        for wrong in [
            "a",
            "a=1",
            "group.version=2",
            "group.version=x",
            "metadata.version=2",
        ] {
            assert!(dependencies(wrong).is_err(), "{wrong}");
        }
    }
}
