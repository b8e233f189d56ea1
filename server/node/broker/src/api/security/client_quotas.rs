//! DescribeClientQuotas and AlterClientQuotas (KIP-546).

use highwater_network::{Draft, RequestContext};
use highwater_replication::cluster::MetadataRecord;
use highwater_replication::cluster::quotas::{
    QuotaChange, QuotaEntity, QuotaFilter, QuotaValues, alter_client_quotas,
};
use kafka_protocol::messages::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, DescribeClientQuotasRequest,
    DescribeClientQuotasResponse, alter_client_quotas_request as asked,
    alter_client_quotas_response as altered, describe_client_quotas_response as described,
};
use kafka_protocol::protocol::StrBytes;

use crate::api::coordinator_answer::text;
use crate::api::metadata_change::{submit_entries, unless_validating};
use crate::api::refusal::{Refusable, Refusal};
use crate::node::ClusterPart;

pub(super) fn describe(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &DescribeClientQuotasRequest,
) -> Result<DescribeClientQuotasResponse, Refusal> {
    let components = request.components.iter();
    let components =
        components.map(|one| (&*one.entity_type, one.match_type, one._match.as_deref()));
    let filter = QuotaFilter::new(components, request.strict)?;
    let image = part.controller.image();
    let all = image.client_quotas().iter();
    let selected = all.filter(|(entity, _)| filter.matches(entity));
    Ok(DescribeClientQuotasResponse::default()
        .with_entries(Some(Draft::whole(ctx).collect(selected.map(description))?)))
}

fn description((entity, values): (&QuotaEntity, &QuotaValues)) -> described::EntryData {
    let entity = entity.0.iter().map(|(entity_type, name)| {
        described::EntityData::default()
            .with_entity_type(text(entity_type))
            .with_entity_name(name.as_deref().map(text))
    });
    let values = values.iter().map(|(key, value)| {
        described::ValueData::default()
            .with_key(text(key))
            .with_value(*value)
    });
    described::EntryData::default()
        .with_entity(entity.collect())
        .with_values(values.collect())
}

impl Refusable for DescribeClientQuotasRequest {
    fn refused(&self, refusal: &Refusal, _version: i16) -> DescribeClientQuotasResponse {
        DescribeClientQuotasResponse::default()
            .with_error_code(refusal.code())
            .with_error_message(refusal.message.clone())
            .with_entries(None)
    }
}

pub(super) async fn alter(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &AlterClientQuotasRequest,
) -> Result<AlterClientQuotasResponse, Refusal> {
    let changes: Vec<QuotaChange> = request.entries.iter().map(change).collect();
    let validate_only = request.validate_only;
    let submitted = submit_entries(
        part,
        ctx,
        move |image| {
            let decided = alter_client_quotas(image.client_quotas(), &changes);
            unless_validating(validate_only, decided)
        },
        |record| match record {
            MetadataRecord::ClientQuota(it) => Some(QuotaEntity::of_record(it)),
            _ => None,
        },
    );
    let entries = match submitted.await.map_err(Refusal::from) {
        Ok((results, mut without_room)) => results
            .into_iter()
            .map(|(entity, result)| {
                let error = result.err().or_else(|| without_room.remove(&entity));
                counted_answer(ctx, entity, error.map(Refusal::from).as_ref())
            })
            .collect(),
        Err(refusal) => {
            let refused = |entry| counted_answer(ctx, entity(entry), Some(&refusal));
            request.entries.iter().map(refused).collect()
        }
    };
    Ok(AlterClientQuotasResponse::default().with_entries(entries))
}

fn entity(entry: &asked::EntryData) -> QuotaEntity {
    let parts = entry.entity.iter();
    QuotaEntity::of(parts.map(|part| (&*part.entity_type, part.entity_name.as_deref())))
}

fn change(entry: &asked::EntryData) -> QuotaChange {
    let values = entry
        .ops
        .iter()
        .map(|op| (op.key.to_string(), (!op.remove).then_some(op.value)));
    QuotaChange {
        entity: entity(entry),
        values: values.collect(),
    }
}

fn counted_answer(
    ctx: &RequestContext,
    entity: QuotaEntity,
    refusal: Option<&Refusal>,
) -> altered::EntryData {
    if let Some(refusal) = refusal {
        refusal.count_for(ctx, &entity);
    }
    answer(entity, refusal.map_or((0, None), Refusal::fields))
}

fn answer(entity: QuotaEntity, (code, message): (i16, Option<StrBytes>)) -> altered::EntryData {
    let entity = entity.0.into_iter().map(|(entity_type, name)| {
        altered::EntityData::default()
            .with_entity_type(entity_type.into())
            .with_entity_name(name.map(Into::into))
    });
    altered::EntryData::default()
        .with_entity(entity.collect())
        .with_error_code(code)
        .with_error_message(message)
}

impl Refusable for AlterClientQuotasRequest {
    fn refused(&self, refusal: &Refusal, _version: i16) -> AlterClientQuotasResponse {
        let refusal = Refusal::new(refusal.error, refusal.error.to_string());
        let refused = |entry| answer(entity(entry), refusal.fields());
        AlterClientQuotasResponse::default()
            .with_entries(self.entries.iter().map(refused).collect())
    }
}
