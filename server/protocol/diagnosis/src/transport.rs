//! A query and its report travel as JSON in a private tagged field of DescribeCluster.
//!
//! So ApiVersions lists nothing new, and a broker that does not know the field ignores it.

use std::collections::BTreeSet;

use highwater_types::tags::{DIAGNOSIS_TAG, UNOBSERVED_TAG};
use highwater_wire::kafka_names::error_text;
use kafka_protocol::messages::{DescribeClusterRequest, DescribeClusterResponse, FetchRequest};
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use crate::replicas::Selection;
use crate::report::Report;
use crate::stored::Place;

/// How many topics a caller may name in [`Query::only_outages_of`], however long their names are.
pub const MAX_QUERY_TOPICS: usize = 512;
/// A parsed query takes up to ten times its size.
const MAX_QUERY_BYTES: usize = 256 << 10;

/// What a caller wants to know.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Query {
    /// The broker may leave out all other groups.
    pub group: Option<String>,
    /// The topic whose readers, writers and groups come first if a report has no room for all.
    pub topic: Option<String>,
    /// Only a broker of 0.1.35 reads it, and needs it to equal `reads_keyed_masks`.
    pub reads_masks: bool,
    /// Whether a client that the caller may not see gets a [mask](crate::MaskKey). If not, it is left out.
    pub reads_keyed_masks: bool,
    /// Whether to list the connected clients. No rule needs them.
    pub with_clients: bool,
    /// Asks for nothing but the outages of the quorum and of these topics, which is cheap enough to repeat.
    pub only_outages_of: Option<BTreeSet<String>>,
    /// Also asks what is stored at those of these places that the broker leads.
    pub places: Vec<Place>,
    /// Also asks for the replicas of these partitions. A full report has those of the partitions that are not healthy.
    pub replicas: Option<Selection>,
    /// Asks the broker to give up the damaged batches there first, which takes the permission to delete the topic.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub give_up: Option<Place>,
    /// Asks the broker to read a part of its replica from the device, from there on, which takes the permission to read
    /// the topic.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scrub: Option<Place>,
}

impl Query {
    /// Asks only for the state of the quorum, and for the replicas of `selection`.
    pub fn of_replicas(selection: Selection) -> Self {
        Self {
            replicas: Some(selection),
            ..Self::brief(Vec::new())
        }
    }

    /// Asks only for the state of the quorum, and for what is stored at `places`.
    pub fn brief(places: Vec<Place>) -> Self {
        Self {
            only_outages_of: Some(BTreeSet::new()),
            places,
            ..Self::default()
        }
    }
}

/// Why a response has no report.
#[derive(Debug, thiserror::Error)]
pub enum NoReport {
    #[error("it is not a broker of Highwater 0.1.35 or later")]
    Unsupported,
    #[error("it refused the request: {}", error_text(*.0))]
    Refused(i16),
    #[error("its report cannot be read: {0}")]
    Unreadable(#[from] serde_json::Error),
}

/// The request for the report of the broker that it is sent to, in any version.
pub fn request(query: &Query) -> DescribeClusterRequest {
    DescribeClusterRequest::default()
        .with_unknown_tagged_field(DIAGNOSIS_TAG, json!(query).to_string().into())
}

/// The report in the response to a [`request`].
///
/// # Errors
/// Why there is none.
pub fn report_of(response: &DescribeClusterResponse) -> Result<Report, NoReport> {
    if response.error_code != 0 {
        return Err(NoReport::Refused(response.error_code));
    }
    let field = response.unknown_tagged_fields.get(&DIAGNOSIS_TAG);
    Ok(serde_json::from_slice(field.ok_or(NoReport::Unsupported)?)?)
}

/// The query in a request, if it has one.
pub fn query_of(request: &DescribeClusterRequest) -> Option<serde_json::Result<Query>> {
    let field = request.unknown_tagged_fields.get(&DIAGNOSIS_TAG)?;
    if field.len() > MAX_QUERY_BYTES {
        let text = format!("the query is larger than {MAX_QUERY_BYTES} bytes");
        return Some(Err(serde_json::Error::custom(text)));
    }
    Some(serde_json::from_slice(field))
}

/// Puts `report` into `response`.
///
/// # Errors
/// If JSON cannot express the report.
pub fn attach(report: &Report, response: &mut DescribeClusterResponse) -> serde_json::Result<()> {
    let field = serde_json::to_vec(report)?;
    response
        .unknown_tagged_fields
        .insert(DIAGNOSIS_TAG, field.into());
    Ok(())
}

/// Marks a fetch that a node sends on its own behalf, as for its console, so that it counts as no consumer's.
pub fn unobserved(request: FetchRequest) -> FetchRequest {
    request.with_unknown_tagged_field(UNOBSERVED_TAG, Default::default())
}

/// Whether a fetch has the mark of [`unobserved`].
#[inline]
pub fn is_unobserved(request: &FetchRequest) -> bool {
    request.unknown_tagged_fields.contains_key(&UNOBSERVED_TAG)
}

/// Reads a list without the items of kinds that only a later release knows.
pub(crate) fn known_items<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    deserializer: D,
) -> Result<Vec<T>, D::Error> {
    let items = Vec::<Value>::deserialize(deserializer)?.into_iter();
    Ok(items.filter_map(|item| T::deserialize(item).ok()).collect())
}
