//! The four APIs of delegation tokens.

use bytes::Bytes;
use compat_tests::process::eventually;
use kafka_protocol::messages::create_delegation_token_request::CreatableRenewers;
use kafka_protocol::messages::describe_delegation_token_request::DescribeDelegationTokenOwner;
use kafka_protocol::messages::*;

use super::acls::acl;
use super::lasting::LIMIT;
use super::{Script, sort};
use crate::rights::secured::log_in;
use crate::support::{code, s};

const DAY_MS: i64 = 86_400_000;
const EXPIRED: i16 = 66;

fn asking(renewer_type: &str, max_lifetime_ms: i64) -> CreateDelegationTokenRequest {
    let renewer = CreatableRenewers::default()
        .with_principal_type(s(renewer_type))
        .with_principal_name(s("bob"));
    CreateDelegationTokenRequest::default()
        .with_renewers(vec![renewer])
        .with_max_lifetime_ms(max_lifetime_ms)
}

/// Notes the times from the token's creation on, and the lengths of its id and HMAC.
fn create(
    script: &mut Script,
    question: &str,
    user: &str,
    version: i16,
    request: &CreateDelegationTokenRequest,
) -> CreateDelegationTokenResponse {
    let reply = log_in(script.node.users, user)
        .call(version, request)
        .unwrap();
    let mut noted = reply
        .clone()
        .with_token_id(reply.token_id.len().to_string().into())
        .with_hmac(reply.hmac.len().to_string().into());
    for time in [
        &mut noted.issue_timestamp_ms,
        &mut noted.expiry_timestamp_ms,
        &mut noted.max_timestamp_ms,
    ] {
        *time -= reply.issue_timestamp_ms.max(0);
    }
    script.note(&format!("create a token v{version}: {question}"), &noted);
    script.settle();
    reply
}

/// Notes the tokens by their places in `known`, and their times in days.
fn describe(
    script: &mut Script,
    known: &[&CreateDelegationTokenResponse],
    user: &str,
    version: i16,
    owners: Option<&[&str]>,
) {
    let owner = |name: &&str| {
        DescribeDelegationTokenOwner::default()
            .with_principal_type(s("User"))
            .with_principal_name(s(name))
    };
    let request = DescribeDelegationTokenRequest::default()
        .with_owners(owners.map(|owners| owners.iter().map(owner).collect()));
    let mut reply = log_in(script.node.users, user)
        .call(version, &request)
        .unwrap();
    for token in &mut reply.tokens {
        let place = known
            .iter()
            .position(|one| (&one.token_id, &one.hmac) == (&token.token_id, &token.hmac));
        (token.token_id, token.hmac) = (format!("{place:?}").into(), Bytes::new());
        let issued = token.issue_timestamp;
        for time in [
            &mut token.issue_timestamp,
            &mut token.expiry_timestamp,
            &mut token.max_timestamp,
        ] {
            *time = (*time - issued) / DAY_MS;
        }
    }
    sort(&mut reply.tokens);
    script.note(
        &format!("describe tokens v{version}: {owners:?} as {user}"),
        &reply,
    );
}

/// Renews or expires `token`, and notes the error and the whole days from its creation to the new expiry.
fn change(
    script: &mut Script,
    key: ApiKey,
    version: i16,
    user: &str,
    token: &CreateDelegationTokenResponse,
    period_ms: i64,
) {
    let (mut connection, hmac) = (log_in(script.node.users, user), token.hmac.clone());
    let (error, expiry) = if key == ApiKey::RenewDelegationToken {
        let request = RenewDelegationTokenRequest::default()
            .with_hmac(hmac)
            .with_renew_period_ms(period_ms);
        connection
            .call(version, &request)
            .map(|reply| (reply.error_code, reply.expiry_timestamp_ms))
            .unwrap()
    } else {
        let request = ExpireDelegationTokenRequest::default()
            .with_hmac(hmac)
            .with_expiry_time_period_ms(period_ms);
        connection
            .call(version, &request)
            .map(|reply| (reply.error_code, reply.expiry_timestamp_ms))
            .unwrap()
    };
    let expiry = if error == code::NONE {
        (expiry - token.issue_timestamp_ms) / DAY_MS
    } else {
        expiry
    };
    script.note(
        &format!("{key:?} v{version} for {period_ms} as {user}"),
        &(error, expiry),
    );
    script.settle();
}

pub(super) fn run(script: &mut Script) {
    use ApiKey::{ExpireDelegationToken as Expire, RenewDelegationToken as Renew};

    let own = create(
        script,
        "as long as allowed",
        "alice",
        1,
        &asking("User", -1),
    );
    let shorter = create(
        script,
        "shorter",
        "alice",
        2,
        &asking("User", 3 * DAY_MS).with_renewers(Vec::new()),
    );
    create(script, "a group renews", "alice", 3, &asking("Group", -1));
    let for_other = asking("User", i64::MAX)
        .with_owner_principal_type(Some(s("User")))
        .with_owner_principal_name(Some(s("dave")));
    create(
        script,
        "for another without the right",
        "carol",
        3,
        &for_other,
    );
    let on_dave = |user: &str, operation| {
        acl("User:dave")
            .with_resource_type(7)
            .with_principal(s(user))
            .with_operation(operation)
    };
    let on_token = acl(&shorter.token_id)
        .with_resource_type(6)
        .with_principal(s("User:carol"))
        .with_operation(8);
    let rights = vec![
        on_dave("User:carol", 13),
        on_dave("User:alice", 14),
        on_token,
    ];
    let granted = script
        .admin
        .call(3, &CreateAclsRequest::default().with_creations(rights))
        .unwrap();
    script.note("rights on tokens", &granted);
    script.settle();
    let others = create(script, "for another", "carol", 3, &for_other);

    let known = [&own, &shorter, &others];
    for (user, version, owners) in [
        ("alice", 3, None),
        ("bob", 2, None),
        ("carol", 1, None),
        ("alice", 3, Some(&["bob"][..])),
        ("alice", 3, Some(&["dave", "nobody"])),
        ("alice", 3, Some(&[])),
    ] {
        describe(script, &known, user, version, owners);
    }

    let unknown = own.clone().with_hmac(Bytes::from_static(b"nothing"));
    for key in [Renew, Expire] {
        change(script, key, 1, "alice", &own, 1_000_000);
        change(script, key, 2, "bob", &own, 30 * DAY_MS);
        change(script, key, 2, "carol", &own, 1);
        change(script, key, 2, "carol", &others, 1);
        change(script, key, 2, "alice", &unknown, 1);
    }
    change(script, Renew, 2, "bob", &others, -1);
    change(script, Expire, 2, "alice", &shorter, 0);
    let by_stranger = RenewDelegationTokenRequest::default().with_hmac(shorter.hmac.clone());
    let mut stranger = log_in(script.node.users, "carol");
    eventually(LIMIT, "the token has expired", || {
        (stranger.call(2, &by_stranger).unwrap().error_code == EXPIRED).then_some(())
    });
    change(script, Expire, 2, "alice", &shorter, 1);
    describe(script, &known, "alice", 3, None);
    change(script, Expire, 2, "alice", &shorter, -1);
    change(script, Renew, 2, "alice", &shorter, -1);
    describe(script, &known, "alice", 3, None);
}
