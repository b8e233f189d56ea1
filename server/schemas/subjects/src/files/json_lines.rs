//! The registry's schemas for files of records. The crate of those files only has a trait for them, because the broker
//! depends on it, but not on the registry.

use anyhow::{Context as _, Result, anyhow};
use highwater_contents::json_lines::{
    self as json_lines, Choice, Encoded, Origin, SchemaName, Schemas,
};
use highwater_schema_formats::{Checked, Spelling};
use serde_json::Value;

use crate::{Decoded, Decoder, Encoder, Subjects};

/// How many parsed schemas are kept.
const MAX_ENCODERS: usize = 256;
const MAX_JSON_BYTES: usize = 256 << 20;

/// What a line says about `data`, which was decoded. This encodes the JSON again.
pub fn for_line(decoded: Decoded, data: &[u8]) -> json_lines::Decoded {
    let encoder = decoded.encoder;
    json_lines::Decoded {
        is_exact: encoder.encode(&decoded.json).is_ok_and(|it| it == data),
        json: decoded.json,
        id: decoded.id,
        guid: encoder.guid,
        message: encoder.message_name(),
    }
}

pub fn schemas(subjects: Subjects) -> Box<dyn Schemas> {
    Box::new(Registered {
        decoder: Decoder::new(subjects.clone()),
        subjects,
        encoders: Vec::new(),
    })
}

struct Registered {
    subjects: Subjects,
    decoder: Decoder,
    encoders: Vec<(Choice, Encoder)>,
}

impl Registered {
    fn encoder(&mut self, choice: &Choice) -> Result<&Encoder> {
        if let Some(index) = self.encoders.iter().position(|(it, _)| it == choice) {
            return Ok(&self.encoders[index].1);
        }
        let (subjects, message) = (&self.subjects, choice.message.as_deref());
        let encoder = match &choice.name {
            SchemaName::Subject(name, version) => Encoder::new(subjects, name, *version, message),
            SchemaName::Id(id) => Encoder::of_id(subjects, *id, message),
            SchemaName::Guid(guid, id) => {
                let id = subjects
                    .id_of(*guid, *id)
                    .with_context(|| format!("this cluster has no schema with the guid {guid}"))?;
                Encoder::of_id(subjects, id, message)
            }
        };
        self.encoders.truncate(MAX_ENCODERS - 1);
        self.encoders.insert(0, (choice.clone(), encoder?));
        Ok(&self.encoders[0].1)
    }
}

impl Schemas for Registered {
    fn has_subject(&self, subject: &str) -> bool {
        self.subjects.versions(subject).any(|it| !it.is_deleted)
    }

    fn is_of_subject(&self, subject: &str, data: &[u8], header: Option<&[u8]>) -> bool {
        self.subjects.is_named_by(subject, data, header)
    }

    fn is_missing(&self, name: &SchemaName) -> bool {
        matches!(name, SchemaName::Guid(guid, id) if self.subjects.id_of(*guid, *id).is_none())
    }

    fn adapt(&mut self, choice: &Choice, json: &str) -> Result<Option<(String, Vec<String>)>> {
        let adapted = self.encoder(choice)?.adapt(json);
        Ok(adapted.map(|it| (it.json, Vec::from_iter(it.losses))))
    }

    fn message(&mut self, choice: &Choice) -> Result<Option<String>> {
        Ok(self.encoder(choice)?.message_name())
    }

    fn check(&mut self, choice: &Choice) -> Result<()> {
        self.encoder(choice).map(drop)
    }

    fn encode(&mut self, choice: &Choice, json: &str) -> Result<Encoded> {
        Ok(self.encode_from(Origin::Own, choice, json)?.0)
    }

    fn encode_from(
        &mut self,
        origin: Origin,
        choice: &Choice,
        json: &str,
    ) -> Result<(Encoded, Option<String>)> {
        let spelling = match origin {
            Origin::Own => Spelling::Own,
            Origin::Decoded => Spelling::Avro,
            Origin::PossiblyDecoded | Origin::OwnOrProxy => Spelling::AvroOrPlain,
            Origin::ProbablyOwn => Spelling::PlainOrAvro,
            Origin::RedpandaConsole => Spelling::AvroOrGo,
            Origin::Akhq => Spelling::Base64,
        };
        let checked = self.encoder(choice)?.encode_spelt(json, spelling);
        let Checked {
            data,
            misfit,
            guess,
        } = checked.map_err(|cause| anyhow!("{cause}"))?;
        let misfit = misfit.map(|misfit| misfit.to_string());
        Ok((Encoded { data, misfit }, guess))
    }

    fn decode(&mut self, data: &[u8], header: Option<&[u8]>) -> Option<Result<String>> {
        let decoded = self.decoder.decode(data, header, MAX_JSON_BYTES)?;
        Some(
            decoded
                .map(|it| it.json)
                .map_err(|it| anyhow!("{}", it.reason)),
        )
    }

    fn restore(
        &mut self,
        choice: &Choice,
        json: &str,
        data: &mut [u8],
        mut header: Option<&mut [u8]>,
    ) -> Result<bool> {
        let encoder = self.encoder(choice)?.clone();
        encoder.reframe(data, header.as_deref_mut());
        let Some(Ok(saved)) = self.decoder.decode(data, header.as_deref(), MAX_JSON_BYTES) else {
            return Ok(false);
        };
        // The bytes name their message by its position, which another version of the schema may give to another one.
        if saved.encoder.message_name() != encoder.message_name() {
            return Ok(false);
        }
        if saved.json == json {
            return Ok(true);
        }
        // A program such as jq may have spelled the same value differently.
        Ok(match (encoder.encode(&saved.json), encoder.encode(json)) {
            (Ok(saved), Ok(given)) => saved == given,
            _ => serde_json::from_str::<Value>(&saved.json)? == json.parse::<Value>()?,
        })
    }
}
