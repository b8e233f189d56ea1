//! Which features of the cluster (KIP-584) this release has, and the levels a new cluster starts with.

use highwater_replication::cluster::features::{ADDED_FEATURES, remember_choice};
use highwater_replication::cluster::image::{
    ELR_FEATURE, GROUP_VERSION_FEATURE, METADATA_VERSION_FEATURE, SHARE_VERSION_FEATURE,
    STREAMS_VERSION_FEATURE, TRANSACTION_VERSION_FEATURE,
};
use highwater_replication::cluster::records::{FeatureLevelRecord, FeatureRange};
use highwater_replication::cluster::{ClusterImage, MetadataRecord};

use super::initial_features::InitialFeatures;

/// Apache Kafka 4.4's last metadata version, 4.4-IV2.
const METADATA_VERSION: i16 = 33;

/// Level 1 tells operators that the voters can be changed at run time (KIP-853), although Highwater allows that at
/// either level. As in Kafka, a node without `controller.quorum.voters` reports level 1 whatever the metadata says.
pub const KRAFT_VERSION_FEATURE: &str = "kraft.version";

/// The name, lowest level and highest level of each supported feature. A new cluster starts at the highest level,
/// except for `kraft.version`. Any other feature is at level 0.
const FEATURES: &[(&str, i16, i16)] = &[
    (METADATA_VERSION_FEATURE, METADATA_VERSION, METADATA_VERSION),
    (ELR_FEATURE, 0, 1),
    (GROUP_VERSION_FEATURE, 0, 1),
    (KRAFT_VERSION_FEATURE, 0, 1),
    (SHARE_VERSION_FEATURE, 0, 2),
    (STREAMS_VERSION_FEATURE, 0, 1),
    (TRANSACTION_VERSION_FEATURE, 0, 2),
];

/// The features of this release and their supported levels, as ApiVersions and a node's registration report them.
pub fn supported_features() -> Vec<FeatureRange> {
    let range = |(name, min, max): &(&str, i16, i16)| FeatureRange {
        name: (*name).to_owned(),
        min_supported_version: *min,
        max_supported_version: *max,
    };
    FEATURES.iter().map(range).collect()
}

/// The finalized levels that ApiVersions reports, with the offset of the image as their epoch.
pub fn finalized_features(image: &ClusterImage) -> (i64, Vec<(String, i16)>) {
    let levels = image
        .features()
        .iter()
        .map(|(name, level)| (name.clone(), *level));
    (image.offset().max(0), levels.collect())
}

/// The records that set the finalized feature levels. A new cluster gets all of them, at the `initial` or else the
/// highest level. An existing one gets only corrections of levels that this release does not support, as in a data
/// directory of Apache Kafka.
pub(super) fn feature_records(
    image: &ClusterImage,
    initial: &InitialFeatures,
) -> Vec<MetadataRecord> {
    let record = |name: &str, feature_level: i16| {
        FeatureLevelRecord {
            name: name.to_owned(),
            feature_level,
        }
        .into()
    };
    let mut records = Vec::new();
    if image.feature_level(METADATA_VERSION_FEATURE) == 0 {
        for (name, _, max) in FEATURES.iter().filter(|it| it.0 != KRAFT_VERSION_FEATURE) {
            let chosen = initial.0.get(*name).copied();
            records.push(record(name, chosen.unwrap_or(*max)));
            records.extend(chosen.and_then(|level| remember_choice(image, name, level)));
        }
        return records;
    }
    if is_of_apache_kafka(image) {
        // Where Apache Kafka offered a feature, level 0 was the operator's choice and must not be raised.
        let off = ADDED_FEATURES
            .iter()
            .filter(|name| image.feature_level(name) == 0 && was_offered(image, name));
        records.extend(off.filter_map(|name| remember_choice(image, name, 0)));
    }
    for (name, level) in image.features() {
        let known = FEATURES.iter().find(|(known, ..)| known == name);
        let (min, max) = known.map_or((0, 0), |(_, min, max)| (*min, *max));
        if name == METADATA_VERSION_FEATURE && *level < min {
            tracing::warn!(
                from = level,
                to = max,
                "upgrading metadata.version: Apache Kafka before 4.4 cannot open this metadata any more"
            );
            records.push(record(name, max));
        } else if *level < min || *level > max {
            tracing::warn!(
                feature = name,
                level,
                min,
                max,
                "a finalized feature level is not supported by this release; changing the level"
            );
            records.push(record(name, max));
        }
    }
    records
}

/// Whether a registered broker supports the feature `name` above level 0.
fn was_offered(image: &ClusterImage, name: &str) -> bool {
    let mut ranges = image.brokers().values().flat_map(|broker| &broker.features);
    ranges.any(|range| range.name == name && range.max_supported_version > 0)
}

/// Whether Apache Kafka ran this cluster last: only its brokers support older metadata versions.
fn is_of_apache_kafka(image: &ClusterImage) -> bool {
    let is_kafkas = |range: &FeatureRange| {
        range.name == METADATA_VERSION_FEATURE && range.min_supported_version < METADATA_VERSION
    };
    let brokers = image.brokers();
    !brokers.is_empty()
        && brokers
            .values()
            .all(|broker| broker.features.iter().any(is_kafkas))
}

#[cfg(test)]
mod tests {
    use highwater_replication::cluster::features::{ControllerFeatures, finalize_added_features};
    use highwater_replication::cluster::records::RegisterBrokerRecord;

    use super::*;

    fn apply(image: &ClusterImage, records: &[MetadataRecord]) -> ClusterImage {
        let offset = image.offset() + records.len() as i64;
        image.apply(records, offset, 1).expect("applied").0
    }

    #[test]
    fn share_groups_are_turned_on_once_no_node_is_of_an_earlier_release() {
        is_raised_after_an_upgrade(SHARE_VERSION_FEATURE, 2);
    }

    #[test]
    fn streams_groups_are_turned_on_once_no_node_is_of_an_earlier_release() {
        is_raised_after_an_upgrade(STREAMS_VERSION_FEATURE, 1);
    }

    fn is_raised_after_an_upgrade(feature: &str, level: i16) {
        let supported = supported_features();
        let mut earlier = supported.clone();
        earlier.retain(|range| range.name != feature);
        let broker = |broker_id, features: &[FeatureRange]| {
            MetadataRecord::from(RegisterBrokerRecord {
                broker_id,
                features: features.to_vec(),
                ..Default::default()
            })
        };
        let controllers = ControllerFeatures {
            node_id: 1,
            supported: &supported,
            quorum: &[1],
        };
        let level_after_migration = |image: &ClusterImage| {
            let image = apply(image, &feature_records(image, &InitialFeatures::default()));
            let raised = finalize_added_features(&image, controllers).into_iter();
            apply(&image, &Vec::from_iter(raised.map(Into::into))).feature_level(feature)
        };
        let levels = earlier.iter().map(|range| {
            MetadataRecord::from(FeatureLevelRecord {
                name: range.name.clone(),
                feature_level: range.max_supported_version,
            })
        });
        let image = apply(&ClusterImage::empty("a"), &Vec::from_iter(levels));
        let image = apply(&image, &[broker(1, &supported), broker(2, &earlier)]);
        assert_eq!(level_after_migration(&image), 0);
        let image = apply(&image, &[broker(2, &supported)]);
        assert_eq!(level_after_migration(&image), level);
        let choice = remember_choice(&image, feature, 0);
        assert_eq!(level_after_migration(&apply(&image, choice.as_slice())), 0);
    }

    #[test]
    fn a_feature_that_was_off_under_apache_kafka_stays_off() {
        // Kafka 4.4; Kafka 3, which offers nothing but `metadata.version`; an earlier release.
        for (oldest_metadata_version, offered, stays_off) in [
            (7, FEATURES.len(), true),
            (1, 1, false),
            (METADATA_VERSION, FEATURES.len(), false),
        ] {
            let mut features = supported_features();
            features.truncate(offered);
            features[0].min_supported_version = oldest_metadata_version;
            let broker = RegisterBrokerRecord {
                features,
                ..Default::default()
            };
            let version = FeatureLevelRecord {
                name: METADATA_VERSION_FEATURE.to_owned(),
                feature_level: METADATA_VERSION,
            };
            let image = apply(&ClusterImage::empty("a"), &[version.into(), broker.into()]);
            let image = apply(
                &image,
                &feature_records(&image, &InitialFeatures::default()),
            );
            let restarted = RegisterBrokerRecord {
                features: supported_features(),
                ..Default::default()
            };
            let image = apply(&image, &[restarted.into()]);
            let controllers = ControllerFeatures {
                node_id: 1,
                supported: &supported_features(),
                quorum: &[1],
            };
            let raised = finalize_added_features(&image, controllers);
            let raised: Vec<_> = raised.iter().map(|record| record.name.as_str()).collect();
            assert_eq!(raised, if stays_off { &[] } else { ADDED_FEATURES });
        }
    }
}
