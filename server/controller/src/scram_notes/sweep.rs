//! Clears the marks of deleted SCRAM users that no node needs, and removes the delegation tokens of users who have left
//! all JAAS entries.
//!
//! Each node lists the users of its JAAS entries in its registration, which stays while the node is down.
//!
//! - The mark of a user that was ever listed stays, so that it outlasts the return of an old configuration file.
//! - Of the other marks the [newest](RECENT_MARKS) stay, for a node that is about to join.
//! - No mark is cleared while the users of some node are unknown: it is of an earlier release, its listeners were
//!   changed after its start, or it is a controller without a vote, which cannot register.

use std::collections::BTreeSet;
use std::time::Duration;

use highwater_replication::cluster::delegation_tokens::tokens_of_users;
use highwater_replication::cluster::records::FeatureRange;
use highwater_replication::cluster::registration::ControllerRegistrationRequest;
use highwater_replication::cluster::scram::ScramMechanism;
use highwater_replication::cluster::{ClusterImage, ConfigResource, MetadataRecord};
use highwater_storage::BrokerId;

use super::{
    DELETED, IN_JAAS, LISTENERS_CHANGED, ScramNotes, digest, has_sasl, may_add_jaas_users, record,
};
use crate::error::log_failure;
use crate::handle::{ControllerHandle, Decision};
use crate::voter_set::VoterSet;

/// The start of a feature's name, which continues with a metadata offset, the digest of the [`listener_settings`] at that
/// offset and those of users, all separated by commas. Kafka's registrations have no other place for them. The feature
/// is never finalized, so any controller accepts it.
const FEATURE: &str = "highwater.jaas.users:";
/// A name has at most 32,767 bytes.
const USERS_PER_FEATURE: usize = 1000;
/// The values of the note on a user who is in a JAAS entry, and on one who was.
const LISTED: &str = "true";
const LEFT: &str = "left";
const RECENT_MARKS: usize = 100;
const MAX_RECORDS: usize = 5000;
/// The pause between sweeps, each of which reads all marks.
const PAUSE: Duration = Duration::from_secs(1);

/// The features by which `node` says that its JAAS entries have these SCRAM `users`, under the dynamic settings of
/// `image`.
pub fn jaas_users_features(
    users: &BTreeSet<String>,
    image: &ClusterImage,
    node: BrokerId,
) -> Vec<FeatureRange> {
    let (offset, settings) = (image.offset(), digest(&listener_settings(image, node)));
    let digests = Vec::from_iter(users.iter().map(|user| digest(user)));
    let lists = digests.chunks(USERS_PER_FEATURE).map(|list| list.join(","));
    let feature = |list| FeatureRange {
        name: format!("{FEATURE}{offset},{settings},{list}"),
        min_supported_version: 0,
        max_supported_version: 1,
    };
    lists
        .chain(users.is_empty().then(String::new))
        .map(feature)
        .collect()
}

/// The dynamic settings that decide which JAAS entries `node` reads.
fn listener_settings(image: &ClusterImage, node: BrokerId) -> String {
    let all = image.configs(&ConfigResource::broker(node));
    (all.iter().flat_map(|all| all.iter()))
        .filter(|(key, _)| may_add_jaas_users(key))
        .flat_map(|(key, value)| [key.as_str(), "=", value.as_str(), "\n"])
        .collect()
}

/// The users of all nodes' JAAS entries.
#[derive(Default)]
struct JaasUsers<'a> {
    digests: BTreeSet<&'a str>,
    /// The nodes that may have others.
    unknown_nodes: BTreeSet<i32>,
}

impl<'a> JaasUsers<'a> {
    /// `own` is of the active controller, which does not register if it is the only one.
    fn of(
        image: &'a ClusterImage,
        own: &'a ControllerRegistrationRequest,
        quorum: &VoterSet,
    ) -> Self {
        let (mut users, notes) = (Self::default(), ScramNotes::of(image));
        users.add(&own.features);
        for (id, broker) in image.brokers() {
            let settings = listener_settings(image, *id);
            let changed_at = (notes.get(&format!("{LISTENERS_CHANGED}{id}")))
                .map(|offset| offset.parse().unwrap_or(i64::MAX));
            let is_known = match users.add(&broker.features) {
                // A controller of an earlier release notes no offset, and a listener that was removed and added again
                // has the same settings.
                Some((offset, under)) => Some(offset) >= changed_at && under == digest(&settings),
                None => {
                    settings.is_empty()
                        && changed_at.is_none()
                        && !broker.end_points.iter().any(has_sasl)
                }
            };
            if !is_known {
                users.unknown_nodes.insert(id.0);
            }
        }
        for id in quorum
            .voters
            .iter()
            .map(|it| &it.id)
            .filter(|id| **id != own.id)
        {
            let voter = image.controllers().get(id);
            if !voter.is_some_and(|it| {
                users.add(&it.features).is_some() || !it.end_points.iter().any(has_sasl)
            }) {
                users.unknown_nodes.insert(*id);
            }
        }
        // All controllers serve the same listener. One that is a broker too has listed its users as such.
        if own.end_points.iter().any(has_sasl) {
            let is_no_broker = |id: &&i32| image.broker(BrokerId(**id)).is_none();
            users
                .unknown_nodes
                .extend(quorum.learners.iter().filter(is_no_broker));
        }
        users
    }

    /// Adds the users that one node lists. Returns the offset and the digest of the settings under which it has them.
    fn add(&mut self, features: &'a [FeatureRange]) -> Option<(i64, &'a str)> {
        let mut listed_at = None;
        for list in features
            .iter()
            .filter_map(|it| it.name.strip_prefix(FEATURE))
        {
            let mut items = list.split(',');
            listed_at = items
                .next()
                .and_then(|offset| offset.parse().ok())
                .zip(items.next());
            self.digests.extend(items.filter(|it| !it.is_empty()));
        }
        listed_at
    }
}

/// The records of one sweep, and the nodes because of which marks stay that would otherwise go.
fn decide(
    image: &ClusterImage,
    own: &ControllerRegistrationRequest,
    quorum: &VoterSet,
) -> (Vec<MetadataRecord>, BTreeSet<i32>) {
    let (notes, mut users) = (ScramNotes::of(image), JaasUsers::of(image, own, quorum));
    let noted = BTreeSet::from_iter(notes.with_prefix(IN_JAAS).map(|(digest, _)| digest));
    let listed = notes
        .with_prefix(IN_JAAS)
        .filter(|(_, value)| *value == LISTED);
    let listed = BTreeSet::from_iter(listed.map(|(digest, _)| digest));
    let has_left = listed
        .difference(&users.digests)
        .copied()
        .filter(|_| users.unknown_nodes.is_empty());
    let has_left = BTreeSet::from_iter(has_left);
    let mut spare = Vec::from_iter(notes.with_prefix(DELETED));
    spare.retain(|(digest, _)| !noted.contains(digest) && !users.digests.contains(digest));
    spare.sort_by_cached_key(|(_, offset)| offset.parse::<i64>().ok());
    spare.truncate(spare.len().saturating_sub(RECENT_MARKS));
    if spare.is_empty() {
        users.unknown_nodes.clear();
    } else if !users.unknown_nodes.is_empty() {
        spare.clear();
    }
    let is_registered = |id| image.broker(BrokerId(id)).is_some();
    let of_former_brokers = (notes.with_prefix(LISTENERS_CHANGED))
        .filter(|(id, _)| !id.parse().is_ok_and(is_registered));
    let records = (users.digests.difference(&listed))
        .map(|digest| (IN_JAAS, *digest, Some(LISTED)))
        .chain(has_left.iter().map(|digest| (IN_JAAS, *digest, Some(LEFT))))
        .chain(spare.iter().map(|(digest, _)| (DELETED, *digest, None)))
        .chain(of_former_brokers.map(|(id, _)| (LISTENERS_CHANGED, id, None)))
        .map(|(prefix, rest, value)| record(format!("{prefix}{rest}"), value.map(str::to_owned)));
    // The tokens come first, so that a user is not noted as gone while some are left.
    let records = token_removals(image, &has_left).into_iter().chain(records);
    (records.take(MAX_RECORDS).collect(), users.unknown_nodes)
}

/// The records that remove the tokens of the users with these `digests`, unless they have a stored password.
fn token_removals(image: &ClusterImage, digests: &BTreeSet<&str>) -> Vec<MetadataRecord> {
    if digests.is_empty() {
        return Vec::new();
    }
    tokens_of_users(image, |user| {
        let mut mechanisms = ScramMechanism::ALL.into_iter();
        digests.contains(&*digest(user))
            && mechanisms.all(|it| image.scram_credential(user, it).is_none())
    })
}

fn log_removed_tokens(tokens: usize) {
    if tokens > 0 {
        tracing::info!(
            tokens,
            "removed the delegation tokens of users who are in no node's JAAS entry any more"
        );
    }
}

/// Sweeps after changes of the metadata while this node, which registers as `own`, is the active controller. Runs
/// until the controller stops.
pub async fn sweep_deleted_users(controller: ControllerHandle, own: ControllerRegistrationRequest) {
    let mut published = controller.committed().published_offset();
    let mut active = controller.active_controller();
    let mut warned_of = BTreeSet::new();
    loop {
        let image = controller.committed().image();
        if controller.is_active() && ScramNotes::of(&image).0.is_some() {
            let quorum = controller.quorum().voter_set().borrow().clone();
            let (due, nodes) = decide(&image, &own, &quorum);
            if !nodes.is_subset(&warned_of) {
                tracing::warn!(
                    ?nodes,
                    "deleted SCRAM users stay in the metadata until these nodes have reported the users of their JAAS \
                     entries: restart them with this release, or unregister them if they are gone; a controller reports \
                     only as a voter"
                );
            }
            warned_of = nodes;
            if !due.is_empty() {
                let own = own.clone();
                let submitted = controller.commit(move |image, _| {
                    let records = decide(image, &own, &quorum).0;
                    let tokens = (records.iter())
                        .filter(|it| matches!(it, MetadataRecord::RemoveDelegationToken(_)));
                    let response = tokens.count();
                    Decision { records, response }
                });
                match submitted.await.map(log_removed_tokens) {
                    Ok(()) if due.len() == MAX_RECORDS => continue,
                    Ok(()) => {}
                    Err(error) => log_failure("clearing deleted SCRAM users", &error),
                }
            }
            tokio::time::sleep(PAUSE).await;
        }
        drop(image);
        tokio::select! {
            Ok(()) = published.changed() => {}
            Ok(()) = active.changed() => {}
            else => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use highwater_config::{QuorumVoter, SecurityProtocol};
    use highwater_replication::cluster::records::{
        ConfigRecord, DelegationTokenRecord, Endpoint, RegisterBrokerRecord,
        RemoveUserScramCredentialRecord,
    };

    use super::super::deletion_key;
    use super::*;

    struct Cluster(ClusterImage);

    fn listeners(value: Option<&str>) -> MetadataRecord {
        MetadataRecord::from(ConfigRecord {
            resource_type: 4,
            resource_name: "1".to_owned(),
            name: "listeners".to_owned(),
            value: value.map(str::to_owned),
        })
    }

    fn end_points(protocol: SecurityProtocol) -> Vec<Endpoint> {
        vec![Endpoint {
            security_protocol: protocol.id(),
            ..Default::default()
        }]
    }

    impl Cluster {
        fn controller(
            &self,
            users: &[&str],
            protocol: SecurityProtocol,
        ) -> ControllerRegistrationRequest {
            ControllerRegistrationRequest {
                id: 0,
                incarnation_id: uuid::Uuid::nil(),
                end_points: end_points(protocol),
                features: self.features(users),
            }
        }

        fn features(&self, users: &[&str]) -> Vec<FeatureRange> {
            let users = users.iter().map(|it| (*it).to_owned()).collect();
            jaas_users_features(&users, &self.0, BrokerId(1))
        }

        /// An earlier release has deleted `old`, and this one the users `0` to `299`.
        fn new() -> Self {
            let mut cluster = Self(ClusterImage::empty("c"));
            cluster.write(vec![record(deletion_key("old"), Some("true".to_owned()))]);
            cluster.delete(0..300);
            cluster
        }

        fn delete(&mut self, users: std::ops::Range<i32>) {
            for name in users.map(|number| number.to_string()) {
                self.write(vec![
                    RemoveUserScramCredentialRecord { name, mechanism: 1 }.into(),
                ]);
            }
        }

        fn write(&mut self, mut records: Vec<MetadataRecord>) {
            records.extend(ScramNotes::for_change(&self.0, &records));
            let offset = self.0.offset() + records.len() as i64;
            self.0 = self.0.apply(&records, offset, 1).expect("applied").0;
        }

        fn register(&mut self, features: Vec<FeatureRange>) {
            let broker = RegisterBrokerRecord {
                broker_id: 1,
                features,
                end_points: end_points(SecurityProtocol::SaslSsl),
                ..Default::default()
            };
            self.write(vec![broker.into()]);
        }

        /// Returns the number of marks that are left, and the nodes that are waited for.
        fn sweep(&mut self, own: &[&str], other_voters: &[i32]) -> (usize, Vec<i32>) {
            let own = self.controller(own, SecurityProtocol::SaslSsl);
            let voter = |id: &i32| QuorumVoter {
                id: *id,
                host: String::new(),
                port: 0,
            };
            let quorum = VoterSet {
                voters: other_voters.iter().chain([&own.id]).map(voter).collect(),
                ..VoterSet::default()
            };
            let (records, nodes) = decide(&self.0, &own, &quorum);
            self.write(records);
            (
                ScramNotes::of(&self.0).with_prefix(DELETED).count(),
                Vec::from_iter(nodes),
            )
        }
    }

    #[test]
    fn only_the_newest_marks_stay_and_those_that_a_node_has_ever_needed() {
        let mut cluster = Cluster::new();
        cluster.register(cluster.features(&["old", "5", "alive"]));
        assert_eq!(cluster.sweep(&["6"], &[]), (103, vec![]));
        cluster.register(cluster.features(&[]));
        assert_eq!(cluster.sweep(&[], &[]), (103, vec![]));
        let notes = ScramNotes::of(&cluster.0);
        assert!(
            ["old", "5", "6", "200", "299"]
                .iter()
                .all(|it| notes.was_deleted(it))
        );
        assert!(!notes.was_deleted("199") && !notes.was_deleted("alive"));
    }

    #[test]
    fn a_user_loses_its_tokens_once_when_it_leaves_the_last_jaas_entry() {
        let token = |user: &str| {
            MetadataRecord::from(DelegationTokenRecord {
                owner: format!("User:{user}"),
                token_id: user.to_owned(),
                ..Default::default()
            })
        };
        let after_sweep = |cluster: &mut Cluster, own: &[&str], unknown: &[i32]| {
            cluster.sweep(own, unknown);
            cluster.0.delegation_tokens().count()
        };
        let mut cluster = Cluster::new();
        cluster.register(cluster.features(&["dan"]));
        cluster.write(vec![token("dan"), token("of a certificate")]);
        assert_eq!(after_sweep(&mut cluster, &[], &[]), 2);
        cluster.register(cluster.features(&[]));
        assert_eq!(after_sweep(&mut cluster, &["dan"], &[]), 2);
        assert_eq!(after_sweep(&mut cluster, &[], &[9]), 2);
        assert_eq!(after_sweep(&mut cluster, &[], &[]), 1);
        // The name may log in by another mechanism now.
        cluster.write(vec![token("dan")]);
        assert_eq!(after_sweep(&mut cluster, &[], &[]), 2);
    }

    #[test]
    fn a_listener_that_an_earlier_controller_has_added_may_have_users() {
        let mut cluster = Cluster::new();
        cluster.register(cluster.features(&[]));
        let without_note = [listeners(Some("NEW://:1"))];
        let applied = cluster.0.apply(&without_note, cluster.0.offset() + 1, 1);
        cluster.0 = applied.expect("applied").0;
        assert_eq!(cluster.sweep(&[], &[]), (301, vec![1]));
        cluster.register(cluster.features(&["5"]));
        assert_eq!(cluster.sweep(&[], &[]), (101, vec![]));
    }

    #[test]
    fn the_mark_of_a_user_that_left_the_jaas_entry_before_its_deletion_stays() {
        let mut cluster = Cluster::new();
        cluster.register(cluster.features(&["300"]));
        cluster.sweep(&[], &[]);
        cluster.register(cluster.features(&[]));
        cluster.delete(300..500);
        assert_eq!(cluster.sweep(&[], &[]), (101, vec![]));
        let notes = ScramNotes::of(&cluster.0);
        assert!(notes.was_deleted("300"));
        assert_eq!(notes.with_prefix(IN_JAAS).count(), 1);
    }

    #[test]
    fn a_controller_without_a_vote_may_have_users_if_controllers_serve_sasl() {
        let mut cluster = Cluster::new();
        cluster.register(cluster.features(&[]));
        let quorum = VoterSet {
            learners: vec![1, 7],
            ..VoterSet::default()
        };
        let sweep = |protocol| {
            let (records, nodes) = decide(&cluster.0, &cluster.controller(&[], protocol), &quorum);
            (records.len(), Vec::from_iter(nodes))
        };
        assert_eq!(sweep(SecurityProtocol::SaslSsl), (0, vec![7]));
        assert_eq!(sweep(SecurityProtocol::Ssl), (201, vec![]));
    }

    #[test]
    fn no_mark_goes_while_the_users_of_a_node_are_unknown() {
        let mut cluster = Cluster::new();
        assert_eq!(cluster.sweep(&[], &[9]), (301, vec![9]));
        cluster.register(Vec::new());
        assert_eq!(cluster.sweep(&[], &[]), (301, vec![1]));

        let before_change = cluster.features(&[]);
        cluster.write(vec![listeners(None)]);
        cluster.register(before_change);
        assert_eq!(cluster.sweep(&[], &[]), (301, vec![1]));
        cluster.register(cluster.features(&[]));
        assert_eq!(cluster.sweep(&[], &[]), (100, vec![]));
        assert!(!ScramNotes::of(&cluster.0).was_deleted("old"));
    }
}
