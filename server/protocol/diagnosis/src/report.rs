//! What one broker knows, and how much of it a caller may see.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::event::{ANONYMOUS, About, Client, Event, RECENT_MS, What};
use crate::groups::GroupsReport;
use crate::mask::MaskKey;
use crate::outages::Outages;
use crate::replicas::Replicas;
use crate::scrub::{RepairedDisk, ScrubbedReplica};
use crate::stored::Stored;
use crate::text::is_clipped;
use crate::traffic::Traffic;
use crate::transport::known_items;

/// Connected clients that one report lists.
const MAX_CLIENTS: usize = 2_000;

/// One broker's answer. Releases exchange it, so a new field needs a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub broker: i32,
    /// How long the broker has been recording.
    pub uptime_ms: u64,
    /// The caller lacks Describe on the cluster, so other users' clients are left out.
    pub is_restricted: bool,
    /// A client with the caller's login was lately denied a resource that the caller may not describe.
    pub hides_own_denial: bool,
    #[serde(deserialize_with = "known_items")]
    pub events: Vec<Event>,
    /// Only if the query asks for them.
    pub clients: Vec<ConnectedClient>,
    /// Connected clients for which the list has no room.
    pub unlisted_clients: usize,
    pub groups: GroupsReport,
    /// Of the topics for which clients were refused.
    pub topics: BTreeMap<String, TopicProblem>,
    /// For topics that were lately created automatically, another with almost the same name.
    pub lookalikes: BTreeMap<String, String>,
    pub listeners: Vec<ListenerState>,
    /// `None` if the query asks [only for outages](crate::Query::only_outages_of).
    pub traffic: Option<Traffic>,
    /// For topics that the broker has tried to create on demand, the controller's reason against it.
    pub uncreatable: BTreeMap<String, String>,
    pub outages: Outages,
    /// The answers to [`Query::places`](crate::Query::places).
    #[serde(deserialize_with = "known_items")]
    pub stored: Vec<Stored>,
    /// `None` if the query asks only for outages, and [selects](crate::Query::replicas) none.
    pub replicas: Option<Replicas>,
    pub certificates: Vec<Certificate>,
    /// The answer to [`Query::scrub`](crate::Query::scrub), or why there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scrubbed: Option<Result<ScrubbedReplica, String>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub repaired_disks: Vec<RepairedDisk>,
    /// The caller may add the reports of fenced brokers here. They serve no clients, so only their replicas count.
    #[serde(skip)]
    pub fenced: Vec<Report>,
}

/// The first to expire in a listener's chain, up to its authority.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Certificate {
    pub listener: String,
    pub subject: String,
    /// Negative once it has expired.
    pub left_ms: i64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TopicProblem {
    Missing {
        nearest: Option<String>,
    },
    UnderMinIsr {
        partitions: usize,
        min_isr: usize,
        /// The brokers whose replicas of these partitions are not in sync.
        missing: BTreeSet<i32>,
    },
}

/// What speaks for a listener's advertised address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListenerState {
    pub name: String,
    /// It advertises a loopback address and a port on which it listens.
    pub advertises_own_loopback: bool,
    /// The hosts from which producers or consumers have come; `None` if they are too many to keep.
    pub arrived_from: Option<BTreeSet<String>>,
    /// The unfenced brokers that do not advertise it.
    #[serde(default)]
    pub lacking_on: BTreeSet<i32>,
}

/// The open connections of one client to one listener.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectedClient {
    pub client: Client,
    pub listener: String,
    /// The name of the client library (KIP-511); empty if it has not said it.
    pub software: String,
    pub version: String,
    pub connections: usize,
    /// The age of the oldest connection.
    pub age_ms: u64,
    pub last_error: Option<LastError>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastError {
    /// Such as `Produce: MESSAGE_TOO_LARGE`.
    pub error: String,
    pub about: About,
    pub age_ms: u64,
}

/// What a caller may or may not describe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resource<'a> {
    Cluster,
    Topic(&'a str),
    Group(&'a str),
    TransactionalId(&'a str),
}

/// Who reads a report.
pub struct Viewer<'a> {
    /// The principal, such as `User:alice`.
    pub user: &'a str,
    pub may_describe: &'a dyn Fn(Resource<'_>) -> bool,
    /// `None` unless the viewer [reads masks](crate::Query::reads_keyed_masks).
    pub mask_key: Option<&'a MaskKey>,
}

impl Viewer<'_> {
    pub fn sees(&self, resource: Resource<'_>) -> bool {
        (self.may_describe)(resource)
    }

    /// Whether it may describe all of these resources.
    pub(crate) fn sees_all(&self, about: &About) -> bool {
        let sees = |name: &Option<String>, resource: fn(&str) -> Resource<'_>| {
            // An ACL that denies the whole name does not match a clipped one.
            name.as_deref().is_none_or(|name| {
                self.sees(resource(name)) && (!is_clipped(name) || self.sees(Resource::Cluster))
            })
        };
        sees(&about.topic, |name| Resource::Topic(name))
            && sees(&about.group, |name| Resource::Group(name))
            && sees(&about.transactional_id, |name| {
                Resource::TransactionalId(name)
            })
    }

    /// Whether `client` has the viewer's own login, or the viewer may describe the cluster.
    pub fn sees_client(&self, client: &Client) -> bool {
        (client.user == self.user && self.user != ANONYMOUS) || self.sees(Resource::Cluster)
    }

    /// What the viewer gets in place of the member of a group that it may describe.
    pub(crate) fn mask_of_member(&self, member: &Client) -> Option<Client> {
        self.mask_key.map(|key| member.masked_member(key))
    }

    pub(crate) fn hide_member(&self, member: &mut Option<Client>) {
        *member = member.as_ref().and_then(|it| self.mask_of_member(it));
    }

    /// Hides a client unless the viewer [sees](Self::sees_client) it. Returns whether it does.
    pub(crate) fn hide_other(&self, client: &mut Option<Client>) -> bool {
        let is_seen = client.as_ref().is_some_and(|it| self.sees_client(it));
        if !is_seen {
            *client = (client.as_ref().zip(self.mask_key)).map(|(it, key)| it.masked(key));
        }
        is_seen
    }
}

impl Report {
    /// Lists the clients that have these connections, each with its last error among the events.
    pub fn list_clients(&mut self, mut connections: Vec<ConnectedClient>) {
        fn identity(each: &ConnectedClient) -> (&Client, [&str; 3]) {
            (
                &each.client,
                [&each.listener, &each.software, &each.version],
            )
        }
        connections.sort_by(|a, b| identity(a).cmp(&identity(b)));
        connections.dedup_by(|next, kept| {
            let is_same = identity(next) == identity(kept);
            if is_same {
                kept.connections += next.connections;
                kept.age_ms = kept.age_ms.max(next.age_ms);
            }
            is_same
        });
        self.unlisted_clients = connections.len().saturating_sub(MAX_CLIENTS);
        connections.truncate(MAX_CLIENTS);
        let mut errors: BTreeMap<&Client, LastError> = BTreeMap::new();
        for event in &self.events {
            if let (Some(client), Some(error)) = (&event.client, event.what.error())
                && (errors.get(client)).is_none_or(|last| event.age_ms < last.age_ms)
            {
                let (about, age_ms) = (event.about.clone(), event.age_ms);
                errors.insert(
                    client,
                    LastError {
                        error,
                        about,
                        age_ms,
                    },
                );
            }
        }
        for connected in &mut connections {
            connected.last_error = errors.get(&connected.client).cloned();
        }
        self.clients = connections;
    }

    /// Removes what `viewer` may not see. An event of a resource that it may describe stays, without its client.
    pub fn restrict(&mut self, viewer: &Viewer<'_>) {
        if !viewer.sees(Resource::Cluster) {
            self.is_restricted = true;
            self.unlisted_clients = 0;
            self.certificates.clear();
            self.repaired_disks.clear();
            if let Some(Err(reason)) = &mut self.scrubbed {
                // It may have a path.
                "the reason takes the permission to describe the cluster".clone_into(reason);
            }
            // Without the hosts that have arrived, every client would seem lost.
            self.listeners.clear();
            (self.events).retain(|event| {
                !matches!(
                    event.what,
                    What::Directed { .. } | What::Bootstrapped { .. }
                )
            });
        }
        self.topics.retain(|name, problem| {
            if let TopicProblem::Missing { nearest } = problem {
                nearest.take_if(|nearest| !viewer.sees(Resource::Topic(nearest)));
            }
            viewer.sees_all(&About::topic(name))
        });
        self.lookalikes.retain(|name, other| {
            viewer.sees(Resource::Topic(name)) && viewer.sees(Resource::Topic(other))
        });
        self.events.retain_mut(|event| {
            let sees_client = viewer.hide_other(&mut event.client);
            let is_visible = viewer.sees_all(&event.about);
            if let What::Denied(_) = event.what {
                // Even without its client, another user's denial tells of the ACLs.
                let Some(client) = event.client.as_ref().filter(|_| sees_client) else {
                    return false;
                };
                // The name stays hidden, because the client may have asked by id or by pattern.
                self.hides_own_denial |=
                    !is_visible && client.user == viewer.user && event.age_ms <= RECENT_MS;
            }
            is_visible && (sees_client || event.about != About::default())
        });
        self.clients.retain_mut(|connected| {
            (connected.last_error).take_if(|error| !viewer.sees_all(&error.about));
            viewer.sees_client(&connected.client)
        });
        self.groups.restrict(viewer);
        if let Some(traffic) = &mut self.traffic {
            traffic.restrict(viewer);
        }
        self.outages.restrict(viewer);
        if let Some(replicas) = &mut self.replicas {
            replicas.restrict(viewer);
        }
        (self.fenced.iter_mut()).for_each(|report| report.restrict(viewer));
        (self.uncreatable).retain(|name, _| viewer.sees_all(&About::topic(name)));
    }
}
