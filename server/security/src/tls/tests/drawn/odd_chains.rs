//! Chains of shapes that are not drawn, each for one rule.

use super::Signed;
use super::cases::{Case, draft};
use super::writer::{Der, Draft, Key, extension, name, sequence, tagged};
use crate::tls::tests::assert_says;
use crate::tls::trust::Role;

fn authority(common_name: &str, seed: u8, issuer: Option<&Draft>, more: &[Der]) -> Draft {
    let mut authority = draft(common_name, Key::Ed25519(seed), issuer);
    let is_authority = extension("2.5.29.19", true, &sequence(&[tagged(1, &[0xff])]));
    authority.extensions = [&[is_authority], more].concat();
    authority
}

/// `kind` is 0xa0 for a permitted subtree and 0xa1 for an excluded one.
fn constraint(kind: u8, base: Der) -> Der {
    let subtrees = tagged(kind, &sequence(&[base]));
    extension("2.5.29.30", true, &sequence(&[subtrees]))
}

/// Of a client below an intermediate authority and a root that have these extensions.
fn verdict(of_root: &[Der], of_issuer: &[Der], change: impl Fn(&mut Draft)) -> Result<(), String> {
    let root = authority("root", 1, None, of_root);
    let issuer = authority("Issuing-CA-v1.2", 2, Some(&root), of_issuer);
    let mut own = draft("alice", Key::Ed25519(3), Some(&issuer));
    change(&mut own);
    judge(vec![own, issuer], vec![root])
}

fn judge(shown: Vec<Draft>, trusted: Vec<Draft>) -> Result<(), String> {
    let case = Case {
        role: Role::Client,
        shown,
        trusted,
        is_untidy: false,
    };
    Signed::new(case).verdict()
}

#[test]
fn no_spelling_of_an_excluded_subject_gets_in() {
    let subject = |common_name| name("acme", Some(common_name), 0x0c);
    let excludes_admin = [constraint(0xa1, tagged(0xa4, &subject("admin")))];
    verdict(&[], &excludes_admin, |_| {}).unwrap();
    for spelling in ["Admin", "adm\u{131}n", "admin\t", "\u{ff41}dmin"] {
        let verdict = verdict(&[], &excludes_admin, |own| own.subject = subject(spelling));
        assert_says(verdict, "nameConstraints");
    }
    let nameless = verdict(&[], &excludes_admin, |own| own.subject = sequence(&[]));
    assert_says(nameless, "neither a subject nor");
}

#[test]
fn the_name_of_an_authority_is_no_host() {
    let permits_domain = [constraint(0xa0, tagged(0x82, b"corp.example"))];
    verdict(&permits_domain, &[], |_| {}).unwrap();
}

#[test]
fn unused_bits_are_no_key_usage() {
    let usage = |unused| [extension("2.5.29.15", true, &tagged(3, &[unused, 0x84]))];
    verdict(&[], &usage(2), |_| {}).unwrap();
    assert_says(verdict(&[], &usage(7), |_| {}), "without keyCertSign");
}

#[test]
fn an_unreadable_alternative_name_spoils_a_path_but_no_trust_store() {
    let unreadable = [extension("2.5.29.17", false, &[0x30, 5])];
    verdict(&unreadable, &[], |_| {}).unwrap();
    assert_says(verdict(&[], &unreadable, |_| {}), "cannot be read");
}

#[test]
fn the_key_of_one_who_is_no_authority_checks_no_signature() {
    let root = authority("root", 1, None, &[]);
    let client = draft("client", Key::Ed25519(2), Some(&root));
    let mut below = draft("admin", Key::Ed25519(3), Some(&client));
    below.signer = Key::Ed25519(4);
    let verdict = judge(vec![below, client], vec![root]);
    assert_says(verdict, "is not a CA certificate");
}

#[test]
fn a_path_that_is_too_long_is_called_so() {
    let mut chain = vec![authority("root", 0, None, &[])];
    for seed in 1..=11 {
        chain.insert(
            0,
            authority(&format!("ca {seed}"), seed, chain.first(), &[]),
        );
    }
    let root = chain.split_off(11);
    judge(chain[1..].to_vec(), root.clone()).unwrap();
    assert_says(judge(chain, root), "more than 10 certificates");
}
