//! The chains that are judged: a table of keys and algorithms, and shapes that are drawn from a seed.

use fastrand::Rng;

use super::writer::{Der, Draft, Key, extension, name, oid, sequence, tagged};
use crate::tls::extensions::ANY_POLICY;
use crate::tls::signature::{Algorithm, Digest};
use crate::tls::trust::Role;

const UTF8: u8 = 0x0c;
const PRINTABLE: u8 = 0x13;
pub(super) const EXPIRED: [u16; 2] = [2020, 2021];
const POLICIES: [&str; 3] = ["1.2.3.1", "1.2.3.2", ANY_POLICY];

pub(super) struct Case {
    pub(super) role: Role,
    /// The peer's own certificate first.
    pub(super) shown: Vec<Draft>,
    pub(super) trusted: Vec<Draft>,
    /// Whether the chain is out of order, or has an authority twice.
    pub(super) is_untidy: bool,
}

pub(super) fn draft(common_name: &str, key: Key, issuer: Option<&Draft>) -> Draft {
    let subject = name("acme", Some(common_name), UTF8);
    let signer = issuer.map_or(key, |it| it.key);
    Draft {
        issuer: issuer.map_or(&subject, |it| &it.subject).clone(),
        subject,
        key,
        signer,
        algorithm: match signer {
            Key::Ed25519(_) => Algorithm::Ed25519,
            Key::Ed448 => Algorithm::Ed448,
            Key::P256 | Key::P384 | Key::P521 => Algorithm::Ecdsa(Digest::Sha256),
            Key::Rsa(_) => Algorithm::Pkcs1(Digest::Sha256),
            Key::RsaPss => Algorithm::Pss(Digest::Sha256, 32),
        },
        years: [2020, 2120],
        extensions: Vec::new(),
    }
}

pub(super) const KEYS: [Key; 8] = [
    Key::Ed25519(1),
    Key::Ed448,
    Key::P256,
    Key::P384,
    Key::P521,
    Key::Rsa("rsa-1024.key"),
    Key::Rsa("rsa.key"),
    Key::RsaPss,
];

/// A certificate for `key` from a root with `signer`.
pub(super) fn simple(key: Key, signer: Key, algorithm: Option<Algorithm>) -> Case {
    let mut root = draft("root", signer, None);
    let mut own = draft("localhost", key, Some(&root));
    own.algorithm = algorithm.unwrap_or(own.algorithm);
    // Nobody checks a root's own signature, and this one is the quickest.
    (root.signer, root.algorithm) = (Key::Ed25519(0), Algorithm::Ed25519);
    Case {
        role: Role::Client,
        shown: vec![own],
        trusted: vec![root],
        is_untidy: false,
    }
}

pub(super) fn algorithms() -> Vec<Case> {
    let (quick, small) = (Key::Ed25519(9), Key::Rsa("rsa-1024.key"));
    let mut cases = Vec::new();
    for key in KEYS.into_iter().chain([Key::Rsa("rsa-512.key")]) {
        cases.extend([simple(key, quick, None), simple(quick, key, None)]);
    }
    let mut add = |signer, algorithm| cases.push(simple(quick, signer, Some(algorithm)));
    add(small, Algorithm::Broken("MD5"));
    add(Key::Rsa("rsa.key"), Algorithm::Pss(Digest::Sha256, 0));
    add(Key::Rsa("rsa.key"), Algorithm::Pkcs1(Digest::Sha1));
    for digest in Digest::ALL {
        add(small, Algorithm::Pkcs1(digest));
        add(small, Algorithm::Pss(digest, digest.bytes().min(48)));
        if !matches!(digest, Digest::Sha512_224 | Digest::Sha512_256) {
            for curve in [Key::P256, Key::P384, Key::P521] {
                add(curve, Algorithm::Ecdsa(digest));
            }
        }
    }
    cases
}

struct Dice {
    random: Rng,
    /// The group of extensions that this chain has many of: only then do they meet each other.
    theme: u8,
}

const USAGES: u8 = 0;
const NAMES: u8 = 1;
const POLICY: u8 = 2;
const SHAPE: u8 = 3;

impl Dice {
    fn one_in(&mut self, count: u8) -> bool {
        self.random.u8(..count) == 0
    }

    /// True once in `count` times in a chain of this theme, and seldom in others.
    fn now(&mut self, theme: u8, count: u8) -> bool {
        self.one_in(if theme == self.theme { count } else { 60 })
    }

    fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[usize::from(self.random.u8(..u8::try_from(items.len()).unwrap()))].clone()
    }

    fn one_or_two(&mut self, items: &[Der]) -> Vec<Der> {
        let mut picked = vec![self.pick(items), self.pick(items)];
        picked.dedup();
        picked.truncate(self.pick(&[1, 2]));
        picked
    }

    fn extension(&mut self, kind: &str, value: &[u8]) -> Der {
        extension(kind, self.one_in(2), value)
    }

    fn usages(&mut self, is_authority: bool) -> Vec<Der> {
        let mut all = Vec::new();
        if is_authority != self.now(USAGES, 12) {
            let mut fields = vec![tagged(1, &[0xff])];
            fields.extend(self.now(SHAPE, 4).then(|| tagged(2, &[self.pick(&[0, 1])])));
            all.push(self.extension("2.5.29.19", &sequence(&fields)));
        }
        if self.now(USAGES, 3) {
            let bits = self.pick(&[
                [2, 0x84],
                [2, 0x84],
                [2, 0x04],
                [7, 0x80],
                [5, 0xa0],
                [5, 0x20],
            ]);
            all.push(self.extension("2.5.29.15", &tagged(3, &bits)));
        }
        if self.now(USAGES, 2) {
            let purposes = [
                "1.3.6.1.5.5.7.3.1",
                "1.3.6.1.5.5.7.3.2",
                "1.3.6.1.5.5.7.3.4",
                "2.5.29.37.0",
            ];
            let purposes = self.one_or_two(&purposes.map(oid));
            all.push(self.extension("2.5.29.37", &sequence(&purposes)));
        }
        if self.now(USAGES, 8) {
            let bits = self.pick(&[[7, 0x80], [6, 0x40], [6, 0xc0]]);
            all.push(self.extension("2.16.840.1.113730.1.1", &tagged(3, &bits)));
        }
        if self.now(USAGES, 12) {
            all.push(self.extension("1.2.3.4", &tagged(5, &[])));
        }
        all
    }

    fn names(&mut self, is_authority: bool) -> Option<Der> {
        let text = |tag, text: &str| tagged(tag, text.as_bytes());
        if !self.now(NAMES, 2) {
            return None;
        }
        if !is_authority {
            let names = self.one_or_two(&[
                text(0x82, "a.team.example"),
                text(0x82, "TEAM.example"),
                text(0x82, "ateam.example"),
                text(0x81, "al@team.example"),
                text(0x81, "al@a.team.example"),
                text(0x86, "spiffe://team.example/al"),
                text(0x86, "https://al@a.team.example:1/"),
                tagged(0x87, &[10, 0, 0, 1]),
                tagged(0x87, &[11, 0, 0, 1]),
            ]);
            return Some(self.extension("2.5.29.17", &sequence(&names)));
        }
        let bases = self.one_or_two(&[
            text(0x82, "team.example"),
            text(0x82, "a.team.example"),
            text(0x81, "team.example"),
            text(0x81, ".team.example"),
            text(0x86, "team.example"),
            text(0x86, ".team.example"),
            tagged(0x87, &[10, 0, 0, 0, 255, 0, 0, 0]),
            tagged(0xa4, &name("ACME", None, PRINTABLE)),
            tagged(0xa4, &name("other", None, UTF8)),
        ]);
        let subtrees: Der = bases.iter().flat_map(|it| tagged(0x30, it)).collect();
        let list = tagged(self.pick(&[0xa0, 0xa0, 0xa1]), &subtrees);
        Some(self.extension("2.5.29.30", &sequence(&[list])))
    }

    fn policies(&mut self, is_authority: bool) -> Vec<Der> {
        let mut all = Vec::new();
        if self.now(POLICY, 1) && !self.one_in(8) {
            let link = sequence(&[
                oid("1.3.6.1.5.5.7.2.1"),
                tagged(0x16, b"https://ca.example"),
            ]);
            let qualifiers = sequence(&[link]).repeat(self.one_in(10).into());
            let policies =
                self.one_or_two(&POLICIES.map(|it| sequence(&[oid(it), qualifiers.clone()])));
            all.push(self.extension("2.5.29.32", &sequence(&policies)));
        }
        if is_authority && self.now(POLICY, 3) {
            let to = if self.one_in(10) {
                ANY_POLICY
            } else {
                POLICIES[1]
            };
            all.push(self.extension(
                "2.5.29.33",
                &sequence(&[sequence(&[oid(POLICIES[0]), oid(to)])]),
            ));
        }
        if self.now(POLICY, 2) {
            let mut fields = vec![tagged(0x80, &[self.pick(&[0, 0, 1, 2])])];
            fields.extend(self.one_in(3).then(|| tagged(0x81, &[self.pick(&[0, 1])])));
            all.push(self.extension("2.5.29.36", &sequence(&fields)));
        }
        if is_authority && self.now(POLICY, 4) {
            let count = self.pick(&[0, 1]);
            all.push(self.extension("2.5.29.54", &tagged(2, &[count])));
        }
        all
    }

    fn dress(&mut self, draft: &mut Draft, is_authority: bool) {
        if !self.now(SHAPE, 10) {
            draft.extensions = self.usages(is_authority);
            draft.extensions.extend(self.names(is_authority));
            draft.extensions.extend(self.policies(is_authority));
        }
        if self.now(SHAPE, 12) {
            draft.years = self.pick(&[EXPIRED, [2110, 2120]]);
        }
        if self.now(SHAPE, 30) {
            draft.signer = Key::Ed25519(99);
        }
    }
}

pub(super) fn drawn(seed: u64) -> Case {
    let mut random = Rng::with_seed(seed);
    let mut dice = Dice {
        theme: random.u8(USAGES..=SHAPE),
        random,
    };
    // From the root down.
    let mut chain: Vec<Draft> = Vec::new();
    let mut last_name = String::new();
    for level in 0..dice.pick(&[1, 2, 2, 3, 3, 4]) {
        // An authority that has changed its key vouches for the new one under its own name.
        if level == 0 || !dice.one_in(8) {
            last_name = format!("authority {level}");
        }
        let mut authority = draft(&last_name, Key::Ed25519(level), chain.last());
        dice.dress(&mut authority, true);
        chain.push(authority);
    }
    let common_name = dice.pick(&[
        "alice",
        "Al Ice",
        "b.team.example",
        "kafka.example.org",
        "10.0.0.2",
    ]);
    let mut own = draft(common_name, Key::Ed25519(9), chain.last());
    if dice.now(NAMES, 5) {
        own.subject = name("other", Some(common_name), UTF8);
    }
    if dice.now(SHAPE, 5) {
        own.issuer = name("Acme", Some(&last_name.replace(' ', "  ")), PRINTABLE);
    }
    dice.dress(&mut own, false);
    chain.push(own);

    let anchor = if dice.now(SHAPE, 4) {
        dice.pick(&chain)
    } else {
        chain[0].clone()
    };
    let mut trusted = vec![anchor];
    let mut shown: Vec<_> = chain
        .iter()
        .skip(dice.pick(&[0, 1]))
        .rev()
        .cloned()
        .collect();
    let has_twin = dice.now(SHAPE, 3);
    if has_twin {
        // The same authority once more: renewed, or cross-signed by another root.
        let mut twin = dice.pick(&chain[..chain.len() - 1]);
        if dice.one_in(2) {
            let other = draft("other root", Key::Ed25519(50), None);
            (twin.issuer, twin.signer) = (other.subject.clone(), other.key);
            trusted.extend(dice.one_in(2).then_some(other));
        }
        twin.years = dice.pick(&[EXPIRED, [2021, 2121]]);
        shown.insert(dice.pick(&[1, shown.len()]), twin);
    }
    let is_reversed = dice.now(SHAPE, 4);
    if is_reversed {
        shown[1..].reverse();
    }
    if dice.now(SHAPE, 10) && shown.len() > 1 {
        shown.pop();
    }
    Case {
        role: dice.pick(&[Role::Client, Role::Server]),
        shown,
        trusted,
        is_untidy: has_twin || is_reversed,
    }
}
