mod compatibility;
mod look_ups;
mod records;
mod strict;
mod texts;
mod values;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use prost_reflect::prost::{Message as _, encoding as wire};

use super::*;

impl Schema {
    fn written(&self) -> String {
        self.text(false, usize::MAX).unwrap()
    }

    fn normalized(&self) -> String {
        self.text(true, usize::MAX).unwrap()
    }

    fn in_base64(&self) -> String {
        self.serialized(usize::MAX).unwrap()
    }
}

fn seeded(cases: u32) -> ProptestConfig {
    ProptestConfig {
        cases,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

fn one_line(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

fn parse(text: &str) -> Schema {
    Schema::parse(text, &[], Origin::New).unwrap()
}

fn proto3(body: &str) -> Schema {
    parse(&format!("syntax = 'proto3'; {body}"))
}

fn refusal(text: &str) -> String {
    Schema::parse(text, &[], Origin::New)
        .err()
        .unwrap()
        .to_string()
}

fn descriptor(schema: &Schema) -> File {
    File::decode(&BASE64_STANDARD.decode(schema.in_base64()).unwrap()[..]).unwrap()
}

fn base64(file: &File) -> String {
    BASE64_STANDARD.encode(file.encode_to_vec())
}

fn delimited(tag: u32, data: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    wire::bytes::encode(tag, &data.to_vec(), &mut out);
    out
}

fn reasons(reader: &Schema, writer: &Schema) -> Vec<String> {
    reader
        .incompatibilities(writer, &mut Work::default())
        .unwrap()
}

/// Decodes a record of the first message.
fn decode(schema: &Schema, payload: &[u8]) -> Result<String> {
    schema.decode(&[&[0], payload].concat(), 8 << 20)
}

const EVERYTHING: &str = r#"syntax = "proto2";
package a.b;

import "google/protobuf/descriptor.proto";
import "./other.proto";
import public "google/type/date.proto";

option java_package = "ä\"\n";
option (undeclared).x = -inf;

message M {
  reserved "_id", "old";
  reserved 20, 15 to 17;
  reserved 30;

  option deprecated = true;

  required string s = 2 [
    (a.b.rule) = {
      numbers: [
        -1,
        2
      ],
      e: B
    },
    default = "x",
    json_name = "S"
  ];
  optional bytes b = 1 [default = "\377"];
  map<int32, E> m = 5;

  oneof o {
    option (x) = 1.5;
  
    google.type.Date date = 3;
  }

  repeated group G = 4 {
    optional E e = 1 [default = B];
  }

  extensions 99 [(x) = 1];
  extensions 100 to max [(x) = 2];

  extend M {
    optional int32 more = 100;
  }

  message Rule {
    repeated sint32 numbers = 1 [packed = true];
    optional E e = 2;
  }
}
enum E {
  reserved -3, 7 to max;
  option allow_alias = true;
  B = 1;
  A = 1 [deprecated = true];
  Z = 0;
}

extend google.protobuf.FieldOptions {
  optional M.Rule rule = 50000;
}

service S {
  rpc One (M) returns (stream M);
  rpc Two (stream M) returns (M) {
    option idempotency_level = IDEMPOTENT;
  };
}
"#;
