//! What a caller gets in place of the clients that it may not see.

use highwater_diagnosis::traffic::Origin;
use highwater_diagnosis::{Client, MaskKey, Resource, Viewer};

use super::traffic::{World, client, cursor};

/// The member `rdkafka`, and the readers `rdkafka` and `audit`, as `user` gets them. All have bob's login.
fn seen_by(user: &str, secret: Option<&[u8]>) -> [Option<Client>; 3] {
    let mut world = World::committed(Some(50), 0);
    world.cursors.push(cursor(2, 0, Origin::Own));
    world.cursors[1].client = client("audit");
    let mut report = world.report();
    report.restrict(&Viewer {
        user,
        may_describe: &|resource| resource != Resource::Cluster,
        mask_key: secret.map(MaskKey::new).as_ref(),
    });
    let member = &report.groups.groups[0].details.as_ref().unwrap().members[0];
    let cursors = report.traffic.unwrap().cursors;
    [&member.client, &cursors[0].client, &cursors[1].client].map(Clone::clone)
}

fn masks(secret: &[u8]) -> [Client; 3] {
    seen_by("User:alice", Some(secret)).map(Option::unwrap)
}

#[test]
fn a_guess_at_a_hidden_id_cannot_be_tested_without_the_key() {
    let ([.., audit], [.., elsewhere]) = (masks(b"one"), masks(b"other"));
    assert!(audit.is_masked() && audit.id.is_empty(), "{audit:?}");
    assert_ne!(
        audit.user.split_once(':').unwrap().1,
        elsewhere.user.split_once(':').unwrap().1
    );
    for guess in ["audit", "billing"] {
        assert!(!audit.may_be(&client(guess).unwrap()));
    }
}

#[test]
fn masks_rule_out_only_what_they_can_compare() {
    let ([member, ..], [_, reader, audit]) = (masks(b"one"), masks(b"one"));
    assert!(member.may_be(&reader) && !member.may_be(&audit));

    let [_, reader_under_other_key, _] = masks(b"other");
    assert!(member.may_be(&reader_under_other_key));

    let [_, own, own_audit] = seen_by("User:bob", Some(b"one")).map(Option::unwrap);
    assert!(!own.is_masked() && member.may_be(&own) && !member.may_be(&own_audit));
}

#[test]
fn a_caller_that_reads_no_masks_gets_no_hidden_client() {
    assert_eq!(seen_by("User:alice", None), [None, None, None]);
}

#[test]
fn the_unkeyed_hash_is_the_same_in_every_release() {
    let [member, ..] = masks(b"one");
    assert_eq!(member.id, "3e0");
}
