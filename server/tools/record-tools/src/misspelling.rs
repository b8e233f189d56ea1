//! Finds the topic that a misspelt name may mean.

use highwater_cluster_client::admin::TopicListing;
use highwater_diagnosis::text::nearest;

/// A question with a blank before it, or nothing if no topic is similar.
pub(crate) fn suggestion(name: &str, topics: &[TopicListing]) -> String {
    nearest(name, topics.iter().map(|it| it.name.as_str()))
        .map_or_else(String::new, |similar| format!(" Did you mean {similar}?"))
}
