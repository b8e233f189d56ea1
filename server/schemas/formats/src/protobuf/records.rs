//! A record: the path of its message, and the payload.

use super::*;

impl Schema {
    pub(crate) fn decode(&self, mut data: &[u8], max_bytes: usize) -> Result<String> {
        let name = self.take_path(&mut data);
        let kind = self.kind(&name.ok_or("the schema has no message at the record's path")?)?;
        let mut reader = Reader::new(max_bytes.max(MAX_MEMORY / 2), Notation::Json);
        let message = reader.read(&kind, data, 0)?;
        let unknown: usize = message.unknown_fields().map(|it| it.encoded_len()).sum();
        if unknown > 0 && unknown == data.len() {
            return Err(format!("the data has no field of {}", kind.full_name()));
        }
        let json = Some(reader.message(&message, 0)?.to_string());
        json.filter(|it| it.len() <= max_bytes)
            .ok_or_else(|| format!("the JSON is longer than {max_bytes} bytes"))
    }

    pub(crate) fn encode(&self, json: &str, name: Option<&str>) -> Result<Vec<u8>> {
        let first = self.files[0].message_type.first().map(Message::name);
        let kind = self.kind(name.or(first).ok_or("the schema has no message")?)?;
        let mut json = serde_json::Deserializer::from_str(json);
        let message = Dynamic::deserialize(kind.clone(), &mut json);
        let message = message.and_then(|it| json.end().map(|()| it));
        let payload = message.map_err(|it| it.to_string())?.encode_to_vec();
        let mut path = Vec::from_iter(kind.path().chunks(2).map(|it| it[1] as u64));
        if path != [0] {
            path.insert(0, path.len() as u64);
        }
        let mut data = Vec::new();
        path.iter().for_each(|it| encode_varint(2 * it, &mut data));
        if self.take_path(&mut &data[..]) != Some(format!(".{}", kind.full_name())) {
            return Err(format!("{} is declared in another file", kind.full_name()));
        }
        data.extend(payload);
        // Consumers refuse a record that lacks a required field or is nested too deeply.
        self.decode(&data, usize::MAX).map(|_| data)
    }

    /// A message by its name with or without the package.
    fn kind(&self, name: &str) -> Result<MessageType> {
        let build = || link::pool(&self.files, Notation::Json);
        let pool = self.pool.get_or_init(build).as_ref()?;
        link::candidates(&package(&self.files[0]), name)
            .find_map(|it| pool.get_message_by_name(&it))
            .ok_or_else(|| format!("the schema has no message {name}"))
    }

    /// The name of the message at the path. Java's serializer counts the messages in the text. Go's
    /// also counts the entries of `map<>` fields, which shows when its index is beyond the others.
    fn take_path(&self, data: &mut &[u8]) -> Option<String> {
        let mut next = || Some(decode_varint(data).ok().filter(|it| it % 2 == 0)? as usize / 2);
        let (mut name, mut all) = (package(&self.files[0]), &self.files[0].message_type);
        let count = next()?;
        for _ in 0..count.max(1) {
            let mut index = if count == 0 { 0 } else { next()? };
            if is_implicit(all.get(index)?) {
                index = index.checked_sub(all.iter().filter(|it| is_implicit(it)).count())?;
            }
            name = format!("{name}.{}", all[index].name());
            all = &all[index].nested_type;
        }
        Some(name)
    }
}
