use super::Operation::*;
use super::PatternType::{Literal, Prefixed};
use super::Permission::{Allow, Deny};
use super::*;

const ALICE: &str = "User:alice";

fn acl(permission: Permission, operation: Operation, pattern_type: PatternType, name: &str) -> Acl {
    Acl {
        resource_type: ResourceType::Topic,
        resource_name: name.into(),
        pattern_type,
        principal: ALICE.into(),
        host: WILDCARD.into(),
        operation,
        permission,
    }
}

fn acls(list: impl IntoIterator<Item = Acl>) -> Acls {
    let mut acls = Acls::default();
    for (id, acl) in (0..).zip(list) {
        acls.insert(Uuid::from_u128(id), acl);
    }
    acls
}

fn ip(text: &str) -> IpAddr {
    text.parse().expect("an address")
}

fn decide<'a>(acls: &'a Acls, operation: Operation, name: &str) -> Decision<'a> {
    acls.decide(ALICE, ip("10.1.2.3"), operation, ResourceType::Topic, name)
}

#[test]
fn a_deny_wins_and_only_an_allow_implies_describe() {
    let allow = acl(Allow, Read, Prefixed, "orders-");
    let deny = acl(Deny, Read, Literal, "orders-secret");
    let acls = acls([allow.clone(), deny.clone(), acl(Allow, All, Prefixed, "*")]);
    assert_eq!(decide(&acls, Read, "orders-a"), Decision::Allowed(&allow));
    assert_eq!(
        decide(&acls, Read, "orders-secret"),
        Decision::Denied(&deny)
    );
    assert_eq!(
        decide(&acls, Describe, "orders-secret"),
        Decision::Allowed(&allow)
    );
    assert_eq!(decide(&acls, Write, "orders-a"), Decision::NoneApplies);
    assert_eq!(decide(&acls, Read, "orders"), Decision::NoAcl);
}

#[test]
fn a_host_is_an_address_as_java_writes_it_or_a_subnet() {
    for (host, client, applies) in [
        ("10.1.2.3", "10.1.2.3", true),
        ("10.1.2.3", "::ffff:10.1.2.3", true),
        ("10.1.2.3", "10.1.2.2", false),
        ("localhost", "127.0.0.1", false),
        ("0:0:0:0:0:0:0:1", "::1", true),
        ("::1", "::1", false),
        ("::1/128", "::1", true),
        ("10.1.2.0/23", "10.1.3.255", true),
        ("10.1.2.0/23", "10.1.4.0", false),
        ("0.0.0.0/0", "200.0.0.1", true),
        ("0.0.0.0/0", "::1", false),
        ("2001:db8::/32", "2001:db8:ffff::1", true),
        ("2001:db8::/32", "2001:db9::1", false),
        ("10.0.0.0/33", "10.0.0.0", false),
    ] {
        let mut allow = acl(Allow, Read, Literal, "t");
        allow.host = host.into();
        let acls = acls([allow]);
        let decision = acls.decide(ALICE, ip(client), Read, ResourceType::Topic, "t");
        assert_eq!(decision.is_allowed(true), applies, "{host} for {client}");
    }
}

#[test]
fn prefixes_may_be_nested_deeper_than_a_stack() {
    let name = "a".repeat(5_000);
    let nested = (1..=name.len())
        .rev()
        .map(|end| acl(Allow, Read, Prefixed, &name[..end]));
    let acls = acls(nested);
    let small_stack = std::thread::Builder::new().stack_size(128 << 10);
    let thread = small_stack.spawn(move || decide(&acls, Read, &name).is_allowed(false));
    assert!(thread.expect("a thread").join().expect("it ends"));
}

const PRINCIPALS: [&str; 4] = [ALICE, "User:bob", "Group:alice", WILDCARD_PRINCIPAL];
const OPERATIONS: [Operation; 6] = [Read, Write, Describe, AlterConfigs, DescribeConfigs, All];
const TYPES: [ResourceType; 2] = [ResourceType::Topic, ResourceType::User];

fn pick<T: Copy>(random: &mut fastrand::Rng, of: &[T]) -> T {
    of[random.usize(..of.len())]
}

fn random_name(random: &mut fastrand::Rng) -> String {
    let letters = ['a', 'a', 'a', 'b', 'é', 'è', '*'];
    (0..random.usize(1..5))
        .map(|_| pick(random, &letters))
        .collect()
}

/// The rules as they are stated, over a list.
struct Model<'a> {
    acls: Vec<&'a Acl>,
    principal: &'a str,
    host: &'a str,
    operation: Operation,
}

impl Model<'_> {
    fn applies(&self, acl: &Acl, permission: Permission) -> bool {
        let implied: &[Operation] = match (permission, self.operation) {
            (Allow, Describe) => &[Read, Write, Delete, Alter],
            (Allow, DescribeConfigs) => &[AlterConfigs],
            _ => &[],
        };
        acl.permission == permission
            && [self.principal, "User:*"].contains(&acl.principal.as_str())
            && (["*", self.host].contains(&acl.host.as_str())
                || (acl.host == "10.0.0.0/8" && self.host.starts_with("10.")))
            && ([All, self.operation].contains(&acl.operation) || implied.contains(&acl.operation))
    }

    fn candidates(&self, name: &str) -> Vec<&Acl> {
        let covers = |acl: &&Acl| match acl.pattern_type {
            Literal => ["*", name].contains(&acl.resource_name.as_str()),
            _ => name.starts_with(&acl.resource_name),
        };
        self.acls.iter().copied().filter(covers).collect()
    }

    fn allows(&self, name: &str, allow_if_no_acl: bool) -> bool {
        let candidates = self.candidates(name);
        let has = |permission| candidates.iter().any(|acl| self.applies(acl, permission));
        !has(Deny) && (has(Allow) || (candidates.is_empty() && allow_if_no_acl))
    }

    /// Tries a name for each pattern, with a letter that no ACL has where it is free to choose.
    fn allows_any(&self, allow_if_no_acl: bool) -> bool {
        let names = self.acls.iter().map(|acl| match acl.pattern_type {
            Literal if acl.resource_name == "*" => "z".to_owned(),
            Literal => acl.resource_name.clone(),
            _ => format!("{}z", acl.resource_name),
        });
        let mut names = names.chain(["z".to_owned()]);
        names.any(|name| self.allows(&name, allow_if_no_acl))
    }
}

fn check(acls: &Acls, list: &[(Uuid, Acl)], random: &mut fastrand::Rng, seed: u64) {
    let resource_type = pick(random, &TYPES);
    let of_the_type = list.iter().map(|(_, acl)| acl);
    let model = Model {
        acls: of_the_type
            .filter(|acl| acl.resource_type == resource_type)
            .collect(),
        principal: pick(random, &PRINCIPALS[..3]),
        host: pick(random, &["10.1.2.3", "10.9.9.9", "11.1.2.3"]),
        operation: pick(random, &OPERATIONS[..5]),
    };
    let (principal, host, operation) = (model.principal, ip(model.host), model.operation);
    let name = random_name(random);
    let decision = acls.decide(principal, host, operation, resource_type, &name);
    for default in [false, true] {
        assert_eq!(
            decision.is_allowed(default),
            model.allows(&name, default),
            "seed {seed}"
        );
        let any = acls.allows_any(principal, host, operation, resource_type, default);
        assert_eq!(any, model.allows_any(default), "seed {seed}");
    }
    let (deciding, permission) = match decision {
        Decision::Allowed(acl) => (acl, Allow),
        Decision::Denied(acl) => (acl, Deny),
        _ => return,
    };
    assert!(model.candidates(&name).contains(&deciding), "seed {seed}");
    assert!(model.applies(deciding, permission), "seed {seed}");
}

#[test]
fn decisions_are_those_of_a_search_through_all_acls() {
    for seed in 0..60 {
        let random = &mut fastrand::Rng::with_seed(seed);
        let (mut acls, mut list) = (Acls::default(), Vec::new());
        for id in (0..150).map(Uuid::from_u128) {
            let before = (acls.clone(), list.clone());
            if !list.is_empty() && random.usize(..5) < 2 {
                let (id, acl) = list.swap_remove(random.usize(..list.len()));
                acls.remove(id);
                assert_eq!(
                    acls.contains(&acl),
                    list.iter().any(|(_, other)| *other == acl)
                );
            } else {
                let acl = Acl {
                    resource_type: pick(random, &TYPES),
                    resource_name: random_name(random),
                    pattern_type: pick(random, &[Literal, Prefixed]),
                    principal: pick(random, &PRINCIPALS).into(),
                    host: pick(random, &["*", "*", "10.1.2.3", "10.0.0.0/8"]).into(),
                    operation: pick(random, &OPERATIONS),
                    permission: pick(random, &[Allow, Allow, Deny]),
                };
                acls.insert(id, acl.clone());
                assert!(acls.contains(&acl));
                list.push((id, acl));
            }
            (0..4).for_each(|_| check(&acls, &list, random, seed));
            check(&before.0, &before.1, random, seed);
        }
        list.iter().for_each(|(id, _)| acls.remove(*id));
        assert!(acls.by_name.iter().all(Node::is_leaf), "seed {seed}");
    }
}

#[test]
fn a_stored_acl_that_is_not_understood_opens_nothing() {
    let (allow, unknown) = (acl(Allow, All, Prefixed, "a"), PatternType::Unknown(9));
    for doubtful in [
        acl(Permission::Unknown(9), Read, Literal, "ab"),
        acl(Deny, Read, unknown, ".*b"),
    ] {
        let mut acls = acls([doubtful.clone(), allow.clone()]);
        assert_eq!(decide(&acls, Read, "ab"), Decision::Denied(&doubtful));
        assert_eq!(decide(&acls, Write, "ab"), Decision::Allowed(&allow));
        acls.remove(Uuid::from_u128(0));
        assert_eq!(decide(&acls, Read, "ab"), Decision::Allowed(&allow));
        assert_eq!(decide(&acls, Read, "b"), Decision::NoAcl);
    }
    // It may be the one ACL that keeps the others out of this topic.
    let acls = acls([acl(Allow, Read, unknown, ".*b")]);
    assert_eq!(decide(&acls, Read, "ab"), Decision::NoneApplies);
}

#[test]
fn a_host_that_matches_no_client_is_reported_once_with_what_to_write() {
    for (host, right) in [
        ("::1", "0:0:0:0:0:0:0:1"),
        ("[::1]", "0:0:0:0:0:0:0:1"),
        ("2001:DB8:0:0:0:0:0:01", "2001:db8:0:0:0:0:0:1"),
        ("::ffff:10.1.2.3", "10.1.2.3"),
        ("localhost", "10.0.0.0/8"),
        ("10.*", "10.0.0.0/8"),
    ] {
        let warnings = host_warnings([host, right, "*", "::1/128", host]);
        assert!(
            matches!(&warnings[..], [only] if only.contains(host) && only.ends_with(right)),
            "{warnings:?}"
        );
    }
}

#[test]
fn only_ten_hosts_that_match_no_client_are_named() {
    let hosts = Vec::from_iter((0..1000).map(|number| format!("host-{number}")));
    let warnings = |count: usize| host_warnings(hosts[..count].iter().map(String::as_str));
    assert_eq!(warnings(10).len(), 10);
    assert!(matches!(&warnings(1000)[10..], [rest] if rest.contains("990 more")));
}
