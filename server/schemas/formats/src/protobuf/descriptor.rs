//! Converts from and to a `FileDescriptorProto`, whose options are binary. A written option that
//! fits no declaration stays an `uninterpreted_option`.

use super::*;

const UNINTERPRETED: u32 = 999;

pub(super) fn to_text(data: &[u8], pool: &DescriptorPool) -> Result<String> {
    let kind = pool.get_message_by_name("google.protobuf.FileDescriptorProto");
    let mut reader = Reader::new(allowance(data.len() / 3 * 4), Notation::Options);
    let file = reader.read(&kind.expect("it is built in"), data, 0);
    let mut file = file.map_err(|it| format!("neither Protobuf text nor a descriptor: {it}"))?;
    for options in all_options(&mut file) {
        let (written, binary) = (take_written(options), reader.fields(options, 0)?);
        options.clear();
        for (name, values) in binary {
            let mut option = WrittenOption::default();
            option.name.push(Default::default());
            option.name[0].name_part = name.replace('[', "(").replace(']', ")");
            for value in options::items(&values) {
                reader.spend(2000 + 4 * name.len())?;
                option.identifier_value = Some(options::text(value, false));
                add_written(options, &option);
            }
        }
        written.iter().for_each(|it| add_written(options, it));
    }
    file.clear_field_by_name("source_code_info");
    let file = file.transcode_to().map_err(|it| it.to_string())?;
    print::file(&file, Style::Descriptor)
}

pub(super) fn to_binary(file: &File, pool: &DescriptorPool) -> Vec<u8> {
    let mut reader = Reader::new(MAX_MEMORY, Notation::Options);
    let (mut binary, scope) = (file.transcode_to_dynamic(), package(file));
    for options in all_options(&mut binary) {
        let kind = pool.get_message_by_name(options.descriptor().full_name());
        for option in take_written(options) {
            let data = as_field(&option).and_then(|it| encode(kind.as_ref()?, &scope, &it));
            let data = data.filter(|it| reader.read(&options.descriptor(), it, 0).is_ok());
            if data.is_none_or(|data| options.merge(&data[..]).is_err()) {
                add_written(options, &option);
            }
        }
    }
    binary.encode_to_vec()
}

/// The options of a declaration and of all that it contains.
fn all_options(declaration: &mut Dynamic) -> Vec<&mut Dynamic> {
    let nested = |it| Value::as_message_mut(it).map_or_else(Vec::new, all_options);
    let all = declaration.fields_mut().map(|(field, value)| match value {
        Value::Message(it) if field.name() == "options" => vec![it],
        Value::List(items) => items.iter_mut().flat_map(nested).collect(),
        _ => Vec::new(),
    });
    all.flatten().collect()
}

fn take_written(options: &mut Dynamic) -> Vec<WrittenOption> {
    let list = options.take_field_by_number(UNINTERPRETED);
    let list = list.iter().filter_map(Value::as_list).flatten();
    Vec::from_iter(list.filter_map(|it| it.as_message()?.transcode_to().ok()))
}

fn add_written(options: &mut Dynamic, option: &WrittenOption) {
    if let Some(Value::List(list)) = options.get_field_by_number_mut(UNINTERPRETED) {
        list.push(Value::Message(option.transcode_to_dynamic()));
    }
}

/// Turns `(a).b = 1` into `{[a]: {b: 1}}`.
fn as_field(option: &WrittenOption) -> Option<Json> {
    let keys = options::parts(option).map(|it| it.replace('(', "[").replace(')', "]"));
    let wrap = |value, key| Json::Object(Object::from([(key, value)]).into());
    Some(keys.rfold(options::value(option)?, wrap))
}

/// The binary form of `fields`, or `None` if they do not fit `message`.
fn encode(message: &MessageType, scope: &str, fields: &Json) -> Option<Vec<u8>> {
    let mut data = Vec::new();
    for (name, values) in fields.as_object()? {
        if name == UNDECLARED {
            data.extend(unquote(&values.to_string())?);
            continue;
        }
        let (tag, kind) = match message.get_field_by_name(name) {
            Some(it) => (!it.is_group()).then(|| (it.number(), it.kind()))?,
            None => link::candidates(scope, name.strip_prefix('[')?.strip_suffix(']')?)
                .find_map(|it| message.parent_pool().get_extension_by_name(&it))
                .filter(|it| it.containing_message() == *message && !it.is_group())
                .map(|it| (it.number(), it.kind()))?,
        };
        for value in options::items(values) {
            let (text, out) = (value.to_string(), &mut data);
            let symbol = || Some(kind.as_enum()?.get_value_by_name(&text)?.number().into());
            let int: Option<i128> = text.parse().ok().or_else(symbol);
            match &kind {
                Kind::Message(it) => wire::bytes::encode(tag, &encode(it, scope, value)?, out),
                Kind::String | Kind::Bytes => wire::bytes::encode(tag, &unquote(&text)?, out),
                Kind::Bool => wire::bool::encode(tag, &text.parse().ok()?, out),
                Kind::Float => wire::float::encode(tag, &text.parse().ok()?, out),
                Kind::Double => wire::double::encode(tag, &text.parse().ok()?, out),
                Kind::Sint32 | Kind::Sint64 => wire::sint64::encode(tag, &(int? as i64), out),
                Kind::Fixed32 | Kind::Sfixed32 => wire::fixed32::encode(tag, &(int? as u32), out),
                Kind::Fixed64 | Kind::Sfixed64 => wire::sfixed64::encode(tag, &(int? as i64), out),
                _ => wire::int64::encode(tag, &(int? as i64), out),
            }
        }
    }
    Some(data)
}
