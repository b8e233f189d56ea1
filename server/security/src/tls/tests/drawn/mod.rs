//! Our verdict on many chains beside Java's, which `tests/drawn/record` has recorded.

mod cases;
mod keys;
mod odd_chains;
mod writer;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use self::cases::Case;
use self::writer::{Der, Draft};
use crate::tls::certificate::Certificate;
use crate::tls::extensions::{Extensions, GeneralName};
use crate::tls::signature::Digest;
use crate::tls::trust::{Role, Trust};

const SEEDS: u64 = 1000;
/// In 2027.
const NOW_MS: i64 = 1_800_000_000_000;

struct Signed {
    case: Case,
    shown: Vec<Der>,
    trusted: Vec<Certificate>,
}

impl Signed {
    fn new(case: Case) -> Self {
        let trusted = case.trusted.iter().map(Draft::sign);
        Self {
            shown: case.shown.iter().map(Draft::sign).collect(),
            trusted: trusted.map(|it| Certificate::parse(&it).unwrap()).collect(),
            case,
        }
    }

    /// It changes with the case, so that a verdict on another case is noticed.
    fn name(&self) -> String {
        let mut bytes = format!("{:?}", self.case.role).into_bytes();
        for draft in self.case.shown.iter().chain(&self.case.trusted) {
            let shape = format!(
                "{:?}",
                (draft.key, draft.signer, &draft.algorithm, draft.years)
            );
            bytes.extend([shape.as_bytes(), &draft.subject, &draft.issuer].concat());
            bytes.extend(draft.extensions.concat());
        }
        STANDARD.encode(&Digest::Sha1.of(&bytes)[..3])
    }

    fn line_for_java(&self) -> String {
        let shown: Vec<_> = self.shown.iter().map(|it| STANDARD.encode(it)).collect();
        let trusted: Vec<_> = self
            .trusted
            .iter()
            .map(|it| STANDARD.encode(&it.der))
            .collect();
        let key = STANDARD.encode(self.case.shown[0].key.pkcs8());
        let (name, role) = (self.name(), self.case.role);
        format!(
            "{name} {role:?} {key} {} {}\n",
            shown.join(","),
            trusted.join(",")
        )
    }

    fn verdict(&self) -> Result<(), String> {
        let own = Certificate::parse(&self.shown[0]).unwrap();
        let issuers: Vec<_> = self.shown[1..].iter().map(|it| it[..].into()).collect();
        let verdict =
            Trust::new(self.trusted.clone()).check(&own, &issuers, self.case.role, NOW_MS);
        verdict.map_err(|refusal| refusal.text)
    }

    /// Whether the crate's README lists this difference from Java.
    fn may_differ(&self, ours: &Result<(), String>) -> bool {
        let (shown, anchor) = (&self.case.shown, &self.trusted[0]);
        let all: Vec<_> = self
            .shown
            .iter()
            .map(|it| Certificate::parse(it).unwrap())
            .collect();
        let Err(text) = ours else {
            // Java knows these digests, but its TLS has no name for them.
            let digest = shown[0].algorithm.digest();
            // Java gives up on a chain that looks ordered, and minds an anchor's dates in one that does not.
            let has_namesakes = (1..shown.len())
                .any(|at| shown[..at].iter().any(|it| it.subject == shown[at].subject));
            return digest.is_some_and(|it| Digest::ALL[5..].contains(&it))
                || self.case.is_untidy && (has_namesakes || !anchor.is_valid_at(NOW_MS));
        };
        let is_refused_as_version_1 = |it: &Certificate| {
            it.predates_extensions
                && (it.der == anchor.der || it.is_self_issued())
                && text.contains(&format!("{} is not a CA certificate", it.label()))
        };
        let has = |names: fn(&Extensions) -> &Vec<GeneralName>| {
            all.iter().any(|it| !names(&it.extensions).is_empty())
        };
        // Java drops a permitted subtree that another authority excludes, and then permits all others.
        let loses_a_constraint = has(|it| &it.permitted_names) && has(|it| &it.excluded_names);
        anchor.der == all[0].der && !anchor.is_valid_at(NOW_MS)
            || all.iter().chain([anchor]).any(is_refused_as_version_1)
            || text.contains(&format!("the nameConstraints of {}", anchor.label()))
            || text.contains("the nameConstraints of") && loses_a_constraint
            // A server's CN counts as its host name even if it is no proper one.
            || self.case.role == Role::Server && text.contains("has the name al ice,")
    }
}

#[test]
fn verdicts_are_those_of_java_but_for_the_documented_differences() {
    let cases = cases::algorithms()
        .into_iter()
        .chain((0..SEEDS).map(cases::drawn));
    let cases: Vec<_> = cases.map(Signed::new).collect();
    if let Some(file) = std::env::var_os("WRITE_DRAWN_CHAINS") {
        std::fs::write(
            file,
            String::from_iter(cases.iter().map(Signed::line_for_java)),
        )
        .unwrap();
    }
    let recorded: Vec<_> = include_str!("../../../../tests/drawn/verdicts.txt")
        .lines()
        .skip(1)
        .collect();
    let stale = "the cases have changed: run tests/drawn/record";
    assert_eq!(recorded.len(), cases.len(), "{stale}");
    let (mut accepted, mut differences) = (0, Vec::new());
    for (case, line) in cases.iter().zip(recorded) {
        let (name, java) = line.split_once(' ').unwrap();
        assert_eq!(name, case.name(), "{stale}");
        let ours = case.verdict();
        accepted += usize::from(ours.is_ok());
        if java != "crashed" && ours.is_ok() != (java == "accepted") && !case.may_differ(&ours) {
            differences.push(format!("{name}: {java} by Java, and here {ours:?}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    assert!((cases.len() / 3..cases.len() * 3 / 4).contains(&accepted));
}
