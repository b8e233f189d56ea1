//! What a super user sets up, by raw frames. Apache Kafka answers before its broker acts on a change.

use std::num::NonZeroU32;

use compat_tests::raw::{Connection, code, s, topic_name};
use compat_tests::security::{Login, Mechanism};
use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use kafka_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::{
    AlterClientQuotasRequest, AlterUserScramCredentialsRequest, CreateAclsRequest,
    CreateTopicsRequest, DeleteAclsRequest, IncrementalAlterConfigsRequest,
};

pub(crate) const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
pub(crate) const UNACCEPTABLE_CREDENTIAL: i16 = 93;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Resource {
    Topic = 2,
    Group = 3,
    TransactionalId = 5,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation {
    All = 2,
    Read = 3,
    Write = 4,
}

/// Allows a user an operation on all whose name begins with `prefix`.
pub(crate) fn allow(
    user: &str,
    operation: Operation,
    resource: Resource,
    prefix: &str,
) -> AclCreation {
    const PREFIXED: i8 = 4;
    const ALLOW: i8 = 3;
    AclCreation::default()
        .with_resource_type(resource as i8)
        .with_resource_name(s(prefix))
        .with_resource_pattern_type(PREFIXED)
        .with_principal(s(&format!("User:{user}")))
        .with_host(s("*"))
        .with_operation(operation as i8)
        .with_permission_type(ALLOW)
}

pub(crate) fn create_acls(admin: &mut Connection, acls: Vec<AclCreation>) {
    let request = CreateAclsRequest::default().with_creations(acls);
    for result in admin.call(3, &request).unwrap().results {
        assert_eq!(result.error_code, code::NONE, "{result:?}");
    }
}

pub(crate) fn delete_acl(admin: &mut Connection, acl: AclCreation) {
    let filter = DeleteAclsFilter::default()
        .with_resource_type_filter(acl.resource_type)
        .with_resource_name_filter(Some(acl.resource_name))
        .with_pattern_type_filter(acl.resource_pattern_type)
        .with_principal_filter(Some(acl.principal))
        .with_host_filter(Some(acl.host))
        .with_operation(acl.operation)
        .with_permission_type(acl.permission_type);
    let request = DeleteAclsRequest::default().with_filters(vec![filter]);
    let reply = admin.call(3, &request).unwrap();
    assert_eq!(reply.filter_results[0].matching_acls.len(), 1, "{reply:?}");
}

fn scram_number(mechanism: Mechanism) -> i8 {
    if mechanism == Mechanism::Scram256 {
        1
    } else {
        2
    }
}

pub(crate) fn set_password(admin: &mut Connection, login: &Login) {
    assert_eq!(try_password(admin, login), code::NONE);
}

/// Sets a password, and gives the error code.
pub(crate) fn try_password(admin: &mut Connection, login: &Login) -> i16 {
    const ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).unwrap();
    let salt = uuid::Uuid::new_v4().as_bytes().to_vec();
    let upsertion = ScramCredentialUpsertion::default()
        .with_name(s(&login.user))
        .with_mechanism(scram_number(login.mechanism))
        .with_iterations(ITERATIONS.get().cast_signed())
        .with_salted_password(login.salted(&salt, ITERATIONS).into())
        .with_salt(salt.into());
    let request = AlterUserScramCredentialsRequest::default().with_upsertions(vec![upsertion]);
    alter_credentials(admin, &request)
}

pub(crate) fn delete_password(admin: &mut Connection, login: &Login) {
    assert_eq!(try_delete_password(admin, login), code::NONE);
}

/// Deletes a credential, and gives the error code.
pub(crate) fn try_delete_password(admin: &mut Connection, login: &Login) -> i16 {
    let deletion = ScramCredentialDeletion::default()
        .with_name(s(&login.user))
        .with_mechanism(scram_number(login.mechanism));
    let request = AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion]);
    alter_credentials(admin, &request)
}

fn alter_credentials(admin: &mut Connection, request: &AlterUserScramCredentialsRequest) -> i16 {
    admin.call(0, request).unwrap().results[0].error_code
}

/// Types with a name, or with `None` for the default.
pub(crate) type Entity<'a> = &'a [(&'a str, Option<&'a str>)];

/// Sets a quota, or removes it.
pub(crate) fn set_quota(admin: &mut Connection, entity: Entity<'_>, key: &str, value: Option<f64>) {
    let entity = entity.iter().map(|(kind, name)| {
        EntityData::default()
            .with_entity_type(s(kind))
            .with_entity_name(name.map(s))
    });
    let change = OpData::default()
        .with_key(s(key))
        .with_value(value.unwrap_or_default())
        .with_remove(value.is_none());
    let entry = EntryData::default()
        .with_entity(entity.collect())
        .with_ops(vec![change]);
    let request = AlterClientQuotasRequest::default().with_entries(vec![entry]);
    let reply = admin.call(1, &request).unwrap();
    assert_eq!(reply.entries[0].error_code, code::NONE, "{reply:?}");
}

pub(crate) fn topics_request(names: &[&str], partitions: i32) -> CreateTopicsRequest {
    let topics = names.iter().map(|name| {
        CreatableTopic::default()
            .with_name(topic_name(name))
            .with_num_partitions(partitions)
            .with_replication_factor(1)
    });
    CreateTopicsRequest::default()
        .with_topics(topics.collect())
        .with_timeout_ms(60_000)
}

/// Creates topics of one partition on a single broker and waits until it serves them. It has then acted on all earlier
/// changes too.
pub(crate) fn create_topics(admin: &mut Connection, names: &[&str]) {
    for topic in admin.call(7, &topics_request(names, 1)).unwrap().topics {
        assert_eq!(topic.error_code, code::NONE, "{topic:?}");
    }
    for name in names {
        admin.wait_until_served(name, 1);
    }
}

/// Sets keys of one broker, and gives the error code.
pub(crate) fn alter_broker(admin: &mut Connection, node: i32, changes: &[(&str, &str)]) -> i16 {
    const BROKER: i8 = 4;
    let configs = changes.iter().map(|(key, value)| {
        AlterableConfig::default()
            .with_name(s(key))
            .with_value(Some(s(value)))
    });
    let resource = AlterConfigsResource::default()
        .with_resource_type(BROKER)
        .with_resource_name(s(&node.to_string()))
        .with_configs(configs.collect());
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    admin.call(1, &request).unwrap().responses[0].error_code
}
