//! Describing and altering the configuration of topics, brokers and other resources.

use highwater_wire::client::requests;
use kafka_protocol::messages::IncrementalAlterConfigsRequest;
use kafka_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult,
};

use super::cluster::CONTROLLERS;
use super::cluster::Cluster;
use super::error::KafkaError;

/// The config source DEFAULT_CONFIG in `DescribeConfigs`: the setting has not been set anywhere.
pub const DEFAULT_SOURCE: i8 = 5;

/// The type of a resource, as `DescribeConfigs` numbers it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(i8)]
pub enum ResourceType {
    Topic = 2,
    /// A broker. The empty name means the cluster-wide broker defaults.
    Broker = 4,
    /// The log levels of a broker.
    BrokerLogger = 8,
    /// A client metrics subscription.
    ClientMetrics = 16,
    Group = 32,
}

impl ResourceType {
    /// Whether resources of this type belong to individual nodes.
    fn is_of_nodes(self) -> bool {
        matches!(self, ResourceType::Broker | ResourceType::BrokerLogger)
    }

    /// The node that must receive requests about the resource `name`, if the resource belongs to one node.
    fn node(self, name: &str) -> Option<i32> {
        name.parse().ok().filter(|_| self.is_of_nodes())
    }
}

/// Settings with their new values. `None` resets a setting to its default.
pub type ConfigChanges = Vec<(String, Option<String>)>;

impl Cluster {
    /// Describes the configuration of resources of one type, in the order of `names`, with retries. A broker's
    /// configuration is requested from that broker.
    ///
    /// # Errors
    /// When no node responds, or the response has an error for a resource.
    pub async fn describe_configs(
        &self,
        kind: ResourceType,
        names: &[&str],
        with_synonyms: bool,
    ) -> Result<Vec<Vec<DescribeConfigsResourceResult>>, KafkaError> {
        let mut all = Vec::new();
        let request = |names: &[&str]| {
            requests::describe_configs(kind as i8, names, None).with_include_synonyms(with_synonyms)
        };
        let call = "describeConfigs";
        if kind.is_of_nodes() {
            for name in names {
                let request = request(&[name]);
                let response = match kind.node(name) {
                    Some(id) => self.call_node(call, id, &request).await?,
                    None => self.call_any(call, &request).await?,
                };
                all.extend(response.results);
            }
        } else if !names.is_empty() {
            all = self.call_any(call, &request(names)).await?.results;
        }
        names
            .iter()
            .map(|name| entries_of(&mut all, name))
            .collect()
    }

    /// Changes the settings of resources of one type. The changes of a single broker go to that broker, and all others
    /// in one request to the controller. If the bootstrap addresses are controllers, a broker's settings go to the
    /// active one too. Retries on retriable errors.
    ///
    /// # Errors
    /// When a node does not respond, or rejects a resource's changes. Changes that were already applied are not rolled
    /// back.
    pub async fn alter_configs(
        &self,
        kind: ResourceType,
        resources: &[(String, ConfigChanges)],
    ) -> Result<(), KafkaError> {
        let call = "incrementalAlterConfigs";
        let mut responses = Vec::new();
        let is_for_controller = kind == ResourceType::Broker && self.endpoint_type() == CONTROLLERS;
        for (node, request) in alter_requests(kind, resources) {
            responses.push(match node.filter(|_| !is_for_controller) {
                Some(id) => self.call_node(call, id, &request).await?,
                None => self.call_controller(call, &request).await?,
            });
        }
        for result in responses.iter().flat_map(|response| &response.responses) {
            KafkaError::check(result.error_code, result.error_message.as_deref())?;
        }
        Ok(())
    }
}

/// Builds the IncrementalAlterConfigs requests, each with its destination: a node id, or `None` for the controller.
fn alter_requests(
    kind: ResourceType,
    resources: &[(String, ConfigChanges)],
) -> Vec<(Option<i32>, IncrementalAlterConfigsRequest)> {
    let mut requests = Vec::new();
    let mut of_controller = Vec::new();
    for (name, changes) in resources {
        let changes = changes
            .iter()
            .map(|(key, value)| (key.as_str(), value.as_deref()));
        let resource = requests::altered_resource(kind as i8, name, changes);
        match kind.node(name) {
            Some(id) => requests.push((Some(id), requests::alter_configs(vec![resource]))),
            None => of_controller.push(resource),
        }
    }
    if !of_controller.is_empty() {
        requests.push((None, requests::alter_configs(of_controller)));
    }
    requests
}

fn entries_of(
    results: &mut [DescribeConfigsResult],
    name: &str,
) -> Result<Vec<DescribeConfigsResourceResult>, KafkaError> {
    let result = results
        .iter_mut()
        .find(|result| result.resource_name.as_str() == name)
        .ok_or_else(|| {
            let text = format!("Malformed broker response: missing config for {name}");
            KafkaError::of_client("UnknownServerException", text)
        })?;
    KafkaError::check(result.error_code, result.error_message.as_deref())?;
    Ok(std::mem::take(&mut result.configs))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn changes(changes: &[(&str, Option<&str>)]) -> ConfigChanges {
        let changes = changes.iter();
        changes
            .map(|(key, value)| ((*key).to_owned(), value.map(str::to_owned)))
            .collect()
    }

    #[test]
    fn a_broker_is_asked_for_its_own_and_the_controller_for_the_others() {
        let asked = |kind, names: &[&str]| {
            let resources: Vec<_> = names
                .iter()
                .map(|name| ((*name).to_owned(), changes(&[("a", None)])))
                .collect();
            let requests = alter_requests(kind, &resources).into_iter();
            let requests = requests.map(|(node, request)| {
                let resources = request.resources.iter();
                let names = resources.map(|resource| resource.resource_name.to_string());
                (node, names.collect::<Vec<_>>())
            });
            requests.collect::<Vec<_>>()
        };
        let names = |names: &[&str]| names.iter().map(ToString::to_string).collect::<Vec<_>>();
        assert_eq!(
            asked(ResourceType::Broker, &["2", "", "1"]),
            [
                (Some(2), names(&["2"])),
                (Some(1), names(&["1"])),
                (None, names(&[""]))
            ]
        );
        assert_eq!(
            asked(ResourceType::Topic, &["2", "t"]),
            [(None, names(&["2", "t"]))]
        );
        assert_eq!(asked(ResourceType::Topic, &[]), []);
    }
}
