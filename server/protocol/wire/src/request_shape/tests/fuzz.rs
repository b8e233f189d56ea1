//! Random requests of every API and version, valid and damaged, through the walk and the real decoders.
//!
//! It runs in a child process with a memory limit, which a reservation by an unchecked count aborts.
//! `HIGHWATER_SHAPE_SEEDS` sets the number of seeds, `HIGHWATER_SHAPE_SEED` the first one.

use std::io::Write as _;
use std::process::Command;

use highwater_types::primitives::{Prefix, write_length, write_unsigned_varint};
use rustix::process::{Resource, Rlimit, setrlimit};

use super::*;
use crate::schema::field;

const MEMORY_LIMIT_BYTES: u64 = 256 << 20;
const IS_CHILD: &str = "HIGHWATER_SHAPE_CHILD";
/// Lengths and counts at the limits, as varints and as integers.
const EXTREMES: [&[u8]; 6] = [
    b"\xff\xff\xff\xff\x0f",
    b"\xff\xff\xff\xff\x07",
    b"\0\xff\xff\xff\xff\x07",
    b"\x80\x80\x80\x80\x80",
    b"\x7f\xff\xff\xff",
    b"\xff\xff\xff\xfe",
];

struct Generator {
    random: fastrand::Rng,
    version: i16,
    is_flexible: bool,
    /// Whether the request is to be invalid in places.
    is_faulty: bool,
}

impl Generator {
    fn below(&mut self, bound: usize) -> usize {
        self.random.usize(..bound)
    }

    fn bytes(&mut self, count: usize) -> Vec<u8> {
        (0..count).map(|_| self.below(256) as u8).collect()
    }

    fn length(&self, length: usize, prefix: fn(bool) -> Prefix) -> Vec<u8> {
        let mut out = Vec::new();
        write_length(length, prefix(self.is_flexible), &mut out);
        out
    }

    fn value(&mut self, field: &Field) -> Vec<u8> {
        if !field.is_array {
            return self.element(field);
        }
        let count = self.below(3);
        let mut out = self.length(count, Prefix::of_array);
        out.extend((0..count).flat_map(|_| self.element(field)));
        out
    }

    fn element(&mut self, field: &Field) -> Vec<u8> {
        // 100 random bytes need a longer varint once they are valid UTF-8.
        let size = [0, 1, 2, 3, 5, 100][self.below(6)];
        match (field.kind.width(), field.kind) {
            (Some(width), _) => self.bytes(width),
            (_, Kind::String) => [self.length(size, Prefix::of_string), self.bytes(size)].concat(),
            (_, Kind::Bytes) => [self.length(size, Prefix::of_array), self.bytes(size)].concat(),
            _ if !field.has_null_marker() => self.fields(field.fields),
            _ if size == 0 => vec![0xff],
            _ => [vec![size as u8], self.fields(field.fields)].concat(),
        }
    }

    fn fields(&mut self, fields: &[Field]) -> Vec<u8> {
        let mut out = Vec::new();
        for field in fields {
            if field.is_mandatory_in(self.version) {
                out.extend(self.value(field));
            }
        }
        if !self.is_flexible {
            return out;
        }
        let count = self.below(3);
        out.push(count as u8);
        for _ in 0..count {
            let tag = self.below(4) as u32;
            let known = fields.iter().find(|field| field.tag == Some(tag));
            let mut value = self.value(known.unwrap_or(&field("Unknown", Kind::Bytes)));
            if self.is_faulty && self.below(3) == 0 {
                self.damage(&mut value);
            }
            out.push(tag as u8);
            write_unsigned_varint(value.len() as u32, &mut out);
            out.extend(value);
        }
        out
    }

    fn damage(&mut self, bytes: &mut Vec<u8>) {
        let start = self.below(bytes.len() + 1);
        let end = (start + self.below(6)).min(bytes.len());
        let extreme = EXTREMES[self.below(EXTREMES.len())].to_vec();
        let (range, new) = match self.below(4) {
            0 => (bytes.len()..bytes.len(), extreme),
            1 => (start..end, extreme),
            2 => (start..end, Vec::new()),
            _ => (start..end, self.bytes(end - start)),
        };
        bytes.splice(range, new);
    }
}

/// A request, and whether it was damaged.
fn generate(seed: u64, api: Api, version: i16) -> (Bytes, bool) {
    let mut generator = Generator {
        random: fastrand::Rng::with_seed((seed << 16) | ((api.key() as u64) << 8) | version as u64),
        version,
        is_flexible: api.is_flexible(version),
        is_faulty: !seed.is_multiple_of(4),
    };
    let mut body = generator.fields(api.request());
    for _ in 1..seed % 4 {
        generator.damage(&mut body);
    }
    (body.into(), generator.is_faulty)
}

/// After the walk a decoder may only object to a null, or to a tag of a later version.
fn assert_not_a_matter_of_shape(error: &str, case: &str) {
    let allowed = ["is negative (-1)", "is null", "is not valid for version"];
    assert!(
        allowed.iter().any(|text| error.contains(text)),
        "{case}: {error}"
    );
}

fn run_seed(seed: u64) {
    for (api, key, version) in requests() {
        let case = format!("seed {seed}, {key:?} v{version}");
        let (body, is_faulty) = generate(seed, api, version);
        let Ok(body) = checked(api.key(), version, body) else {
            assert!(is_faulty, "{case}: a valid request is refused");
            continue;
        };
        let mut rest = body.clone();
        if let Err(error) = RequestKind::decode(key, &mut rest, version) {
            assert_not_a_matter_of_shape(&format!("{error:#}"), &case);
            continue;
        }
        // Both stop at the same byte, and nothing is left to rewrite.
        let end = body.len() - rest.len();
        let walk_to = |end| walk(api.key(), version, &body[..end]);
        assert_eq!(walk_to(end), Ok(Vec::new()), "{case}");
        assert!(end == 0 || walk_to(end - 1).is_err(), "{case}");
    }
    // Some versions have decoders of our own.
    for entry in served() {
        let Served { api, key, version } = entry;
        if let Err(DecodeError::Body(error)) = entry.decode(generate(seed, api, version).0) {
            assert_not_a_matter_of_shape(&error, &format!("seed {seed}, {key:?} v{version}"));
        }
    }
}

#[test]
#[cfg_attr(
    not(target_os = "linux"),
    ignore = "only Linux applies the limit to maps"
)]
fn the_walk_and_the_decoders_agree_within_a_memory_limit() {
    if std::env::var_os(IS_CHILD).is_some() {
        let limit = Some(MEMORY_LIMIT_BYTES);
        setrlimit(
            Resource::Data,
            Rlimit {
                current: limit,
                maximum: limit,
            },
        )
        .unwrap();
        let number = |name, default: u64| {
            std::env::var(name).map_or(default, |text| text.parse().expect("a number"))
        };
        let first = number("HIGHWATER_SHAPE_SEED", 0);
        for seed in first..first + number("HIGHWATER_SHAPE_SEEDS", 200) {
            // An abort does not say which seed it was.
            writeln!(std::io::stdout().lock(), "\nseed {seed}").unwrap();
            run_seed(seed);
        }
        return;
    }
    let output = Command::new(std::env::current_exe().unwrap())
        .args([
            "--nocapture",
            "the_walk_and_the_decoders_agree_within_a_memory_limit",
        ])
        .env(IS_CHILD, "1")
        .env("RUST_BACKTRACE", "0")
        .output()
        .unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let last = stdout.lines().rfind(|line| line.starts_with("seed "));
    assert!(
        output.status.success() && last.is_some(),
        "{} at {last:?}: {}",
        output.status,
        String::from_utf8_lossy(&output.stderr)
    );
}
