//! Administrative requests. Unless stated otherwise, they return the error codes of their entries, ordered by name.

use super::*;

pub(crate) const DENY: i8 = 2;
pub(crate) const ALLOW: i8 = 3;

pub(crate) fn users(client: &mut Client, set: &[&str], deleted: &[&str]) -> Vec<i16> {
    use alter_user_scram_credentials_request::{ScramCredentialDeletion, ScramCredentialUpsertion};
    let upsertion = ScramCredentialUpsertion::default()
        .with_mechanism(1)
        .with_iterations(4096)
        .with_salt(vec![1; 16].into())
        .with_salted_password(vec![2; 32].into());
    let deletion = ScramCredentialDeletion::default().with_mechanism(1);
    let request = AlterUserScramCredentialsRequest::default()
        .with_upsertions(
            set.iter()
                .map(|it| upsertion.clone().with_name(text(it)))
                .collect(),
        )
        .with_deletions(
            deleted
                .iter()
                .map(|it| deletion.clone().with_name(text(it)))
                .collect(),
        );
    client
        .call(&request, 0)
        .results
        .iter()
        .map(|it| it.error_code)
        .collect()
}

/// Sets or removes the produce quotas of client ids.
pub(crate) fn quotas<'a>(
    client: &mut Client,
    rates: impl IntoIterator<Item = (&'a str, Option<f64>)>,
) -> Vec<i16> {
    use alter_client_quotas_request::{EntityData, EntryData, OpData};
    let entries = rates.into_iter().map(|(name, rate)| {
        let entity = EntityData::default()
            .with_entity_type(text("client-id"))
            .with_entity_name(Some(text(name)));
        let change = OpData::default()
            .with_key(text("producer_byte_rate"))
            .with_value(rate.unwrap_or(0.0))
            .with_remove(rate.is_none());
        EntryData::default()
            .with_entity(vec![entity])
            .with_ops(vec![change])
    });
    let request = AlterClientQuotasRequest::default().with_entries(entries.collect());
    client
        .call(&request, 1)
        .entries
        .iter()
        .map(|it| it.error_code)
        .collect()
}

/// Allows or denies each user to read the topic of the same name.
pub(crate) fn acls(client: &mut Client, names: &[&str], permission: i8) -> Vec<i16> {
    let creations = names.iter().map(|name| {
        create_acls_request::AclCreation::default()
            .with_resource_type(2)
            .with_resource_name(text(name))
            .with_principal(text(&format!("User:{name}")))
            .with_host(text("*"))
            .with_operation(3)
            .with_permission_type(permission)
    });
    let request = CreateAclsRequest::default().with_creations(creations.collect());
    client
        .call(&request, 3)
        .results
        .iter()
        .map(|it| it.error_code)
        .collect()
}

/// Returns how many there were.
pub(crate) fn delete_all_acls(client: &mut Client) -> usize {
    let any = delete_acls_request::DeleteAclsFilter::default()
        .with_resource_type_filter(1)
        .with_resource_name_filter(None)
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(1)
        .with_permission_type(1);
    let request = DeleteAclsRequest::default().with_filters(vec![any]);
    client.call(&request, 3).filter_results[0]
        .matching_acls
        .len()
}

/// Sets or removes the session timeout of groups.
pub(crate) fn group_settings(client: &mut Client, names: &[&str], value: Option<&str>) -> Vec<i16> {
    use incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
    let setting = AlterableConfig::default()
        .with_name(text("consumer.session.timeout.ms"))
        .with_config_operation(value.is_none().into())
        .with_value(value.map(text));
    let group = AlterConfigsResource::default()
        .with_resource_type(32)
        .with_configs(vec![setting]);
    let groups = names
        .iter()
        .map(|it| group.clone().with_resource_name(text(it)));
    let request = IncrementalAlterConfigsRequest::default().with_resources(groups.collect());
    client
        .call(&request, 1)
        .responses
        .iter()
        .map(|it| it.error_code)
        .collect()
}

/// Sets a share group's offset in one partition, and returns the message if that fails.
pub(crate) fn share_offset(client: &mut Client, group: &str) -> Option<String> {
    use alter_share_group_offsets_request::{
        AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
    };
    let topic = AlterShareGroupOffsetsRequestTopic::default()
        .with_topic_name(text(TOPIC).into())
        .with_partitions(vec![AlterShareGroupOffsetsRequestPartition::default()]);
    let request = AlterShareGroupOffsetsRequest::default()
        .with_group_id(text(group).into())
        .with_topics(vec![topic]);
    let response = client.call(&request, 0);
    assert_eq!(response.error_code, 0, "{response:?}");
    let result = &response.responses[0].partitions[0];
    (result.error_code != 0).then(|| result.error_message.as_deref().unwrap().to_owned())
}
