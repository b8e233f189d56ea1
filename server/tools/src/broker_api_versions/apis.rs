//! The APIs of Apache Kafka 4.4, and the versions that its clients know of each.

use std::collections::BTreeMap;

use kafka_protocol::messages::ApiKey;

/// An API's name, and the lowest and highest version that Kafka's clients know.
pub(super) type Api = (String, (i16, i16));

/// The keys of controllers alone, which are listed only where they are served.
pub(super) const OF_CONTROLLERS: [i16; 12] = [52, 53, 54, 56, 58, 59, 62, 63, 67, 70, 73, 82];

/// The APIs that are newer than kafka-protocol's schemas, or have newer versions: key, name, and versions.
const NEWER: &[(i16, &str, (i16, i16))] = &[
    (2, "ListOffsets", (1, 11)),
    (18, "ApiVersions", (0, 5)),
    (27, "WriteTxnMarkers", (1, 2)),
    (28, "TxnOffsetCommit", (0, 6)),
    (35, "DescribeLogDirs", (1, 5)),
    (42, "DeleteGroups", (0, 3)),
    (63, "BrokerHeartbeat", (0, 2)),
    (78, "ShareFetch", (1, 2)),
    (79, "ShareAcknowledge", (1, 2)),
    (80, "AddRaftVoter", (0, 1)),
    (85, "WriteShareGroupState", (0, 1)),
    (87, "ReadShareGroupStateSummary", (0, 1)),
    (88, "StreamsGroupHeartbeat", (0, 1)),
    (89, "StreamsGroupDescribe", (0, 1)),
    (90, "DescribeShareGroupOffsets", (0, 1)),
    (93, "StreamsGroupTopologyDescriptionUpdate", (0, 0)),
    (94, "UnregisterController", (0, 0)),
];

/// All APIs by their keys.
pub(super) fn known() -> BTreeMap<i16, Api> {
    let mut apis = BTreeMap::new();
    for api in ApiKey::iter() {
        let range = api.valid_versions();
        apis.insert(api as i16, (format!("{api:?}"), (range.min, range.max)));
    }
    for &(key, name, range) in NEWER {
        apis.insert(key, (name.to_owned(), range));
    }
    apis
}
