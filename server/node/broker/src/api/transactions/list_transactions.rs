//! ListTransactions (key 66): the transactional ids that this broker coordinates.

use std::collections::BTreeSet;

use highwater_controller::authorizer::{Purpose, Resource};
use highwater_coordinator::transactions::TransactionState;
use highwater_host::clock::now_ms;
use highwater_network::{Draft, RequestContext};
use highwater_wire::Reply;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::list_transactions_response::TransactionState as Listed;
use kafka_protocol::messages::{
    ListTransactionsRequest, ListTransactionsResponse, ProducerId, TransactionalId,
};
use kafka_protocol::protocol::StrBytes;
use regex::bytes::{Regex, RegexBuilder};

use crate::api::coordinator_answer::{code, text};
use crate::node::TransactionsPart;

/// States that Apache Kafka has a name for, but never lists.
const TRANSIENT_STATES: [&str; 2] = ["Dead", "PrepareEpochFence"];
/// The longest string that Apache Kafka reads.
const MAX_PATTERN_BYTES: usize = i16::MAX as usize;
/// What an entry counts besides its id.
const LISTED_BYTES: usize = 56;

pub(super) fn handle(
    part: &TransactionsPart,
    ctx: &RequestContext,
    request: ListTransactionsRequest,
) -> Reply {
    let draft = Draft::whole(ctx);
    let mut response = list(part, &draft, &request).unwrap_or_else(|error| {
        ListTransactionsResponse::default().with_error_code(code(ctx, Some(error)))
    });
    response.transaction_states.retain(|listed| {
        let id = Resource::TransactionalId(&listed.transactional_id);
        part.authorizer.permits(ctx, Purpose::See, id)
    });
    ctx.encode(&response).into()
}

fn list(
    part: &TransactionsPart,
    draft: &Draft,
    request: &ListTransactionsRequest,
) -> Result<ListTransactionsResponse, ResponseError> {
    let mut states = BTreeSet::from_iter(request.state_filters.iter().map(StrBytes::as_str));
    let producers = BTreeSet::from_iter(request.producer_id_filters.iter().map(|id| id.0));
    let (now_ms, min_age_ms) = (now_ms(), request.duration_filter);
    let (mut listed, mut room) = (Vec::new(), Ok(()));
    part.transactions.for_each(&mut |id, metadata| {
        if (states.is_empty() || states.contains(metadata.state.as_str()))
            && (producers.is_empty() || producers.contains(&metadata.producer.id))
            && (min_age_ms < 0 || now_ms.saturating_sub(metadata.start_ms) > min_age_ms)
        {
            room = room.and_then(|()| draft.add(LISTED_BYTES + id.len()));
            if room.is_err() {
                return;
            }
            listed.push(
                Listed::default()
                    .with_transactional_id(TransactionalId(text(id)))
                    .with_producer_id(ProducerId(metadata.producer.id))
                    .with_transaction_state(StrBytes::from_static_str(metadata.state.as_str())),
            );
        }
    })?;
    room?;
    let pattern = request.transactional_id_pattern.as_deref();
    if let Some(pattern) = pattern.filter(|pattern| !pattern.is_empty()) {
        let regex = whole_id(pattern).ok_or(ResponseError::InvalidRegularExpression)?;
        listed.retain(|listed| regex.is_match(listed.transactional_id.as_bytes()));
    }
    let stored = TransactionState::ALL.map(TransactionState::as_str);
    states.retain(|name| !stored.contains(name) && !TRANSIENT_STATES.contains(name));
    Ok(ListTransactionsResponse::default()
        .with_unknown_state_filters(states.into_iter().map(text).collect())
        .with_transaction_states(listed))
}

fn whole_id(pattern: &str) -> Option<Regex> {
    if pattern.len() > MAX_PATTERN_BYTES {
        return None;
    }
    // The binary has no Unicode tables, so `\d` or `(?i)` compile for ASCII only.
    [true, false].into_iter().find_map(|unicode| {
        let compile = |pattern: &str| RegexBuilder::new(pattern).unicode(unicode).build().ok();
        // On its own first: the parentheses around it would balance `a)(b`.
        compile(pattern).and_then(|_| compile(&format!("^(?:{pattern})$")))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_must_match_the_whole_id() {
        let matches =
            |pattern, id: &str| whole_id(pattern).map(|regex| regex.is_match(id.as_bytes()));
        assert_eq!(matches(r"tx-\d+", "tx-12"), Some(true));
        assert_eq!(matches("a|b", "ab"), Some(false));
        assert_eq!(matches("caf.", "café"), Some(true));
        assert_eq!(matches("a)(b", "ab"), None);
    }
}
