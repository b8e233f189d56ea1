//! Which changes are incompatible. Messages are matched by name, and fields by number.

use super::*;

const MAX_REASONS: usize = 20;

/// Why the files of `reader` cannot read data of those of `writer`.
pub(super) fn reasons(reader: &[File], writer: &[File], work: &mut Work) -> Result<Vec<String>> {
    let (new, old) = (reader[0].package(), writer[0].package());
    if new != old {
        return Ok(vec![format!("the package changes from '{old}' to '{new}'")]);
    }
    let (kept, mut reasons) = (link::messages(&reader[..1])?, Vec::new());
    // The names of the messages to compare. Those that their fields use are appended, each once.
    let (mut pairs, mut done) = (IndexSet::new(), 0);
    let own = link::messages(&writer[..1])?;
    for (name, _) in own.iter().filter(|(_, it)| map_entry(it.1).is_none()) {
        pairs.insert([name.as_str(); 2]);
        let is_removed = !kept.contains_key(name);
        reasons.extend(is_removed.then(|| format!("the message {} is removed", &name[1..])));
    }
    let new_types = link::messages(reader.iter().chain(&*BUILT_IN))?;
    let old_types = link::messages(writer.iter().chain(&*BUILT_IN))?;
    work.spend(new_types.len() + old_types.len())?;
    while let Some(&[new_name, name]) = pairs.get_index(done) {
        done += 1;
        let (Some(&new), Some(&old)) = (new_types.get(new_name), old_types.get(name)) else {
            continue;
        };
        work.spend(10 * (new.1.field.len() + old.1.field.len() + old.1.nested_type.len()))?;
        // The schema's own nested messages are among the pairs already, but not those of a reference.
        let nested = old
            .1
            .nested_type
            .iter()
            .filter(|it| map_entry(it).is_none());
        for nested in nested
            .map(Message::name)
            .filter(|_| !own.contains_key(name))
        {
            let found = [(&new_types, new_name), (&old_types, name)]
                .map(|(all, scope)| all.get_key_value(&format!("{scope}.{nested}")));
            match found {
                [Some(new), Some(old)] => _ = pairs.insert([new.0, old.0]),
                _ => reasons.push(format!("the message {}.{nested} is removed", &name[1..])),
            }
        }
        let (new, old) = (fields(new, &new_types), fields(old, &old_types));
        let common = new.iter().filter_map(|it| Some([it.1, old.get(it.0)?]));
        let alike = common.filter(|[new, old]| new.group == old.group);
        pairs.extend(alike.map(|pair| pair.map(|it| it.field.type_name())));
        compare(&new, &old, &mut |field, change| {
            let (message, name, number) = (&name[1..], field.name(), field.number());
            reasons.push(format!("the field {message}.{name} ({number}) {change}"));
            reasons.truncate(MAX_REASONS);
        });
    }
    Ok(reasons.into_iter().take(MAX_REASONS).collect())
}

struct Shape<'a> {
    field: &'a Field,
    label: &'a str,
    oneof: Option<&'a str>,
    /// The same for all types that can read each other.
    group: (Type, &'a str),
}
type Shapes<'a> = BTreeMap<i32, Shape<'a>>;

fn fields<'a>((file, message): (&File, &'a Message), types: &link::Messages<'_>) -> Shapes<'a> {
    let shape = |field: &'a Field| Shape {
        field,
        label: print::label(field, file),
        oneof: oneof(field).map(|it| message.oneof_decl[it].name()),
        group: match (field.r#type(), types.get(field.type_name())) {
            (kind, Some((_, it))) if map_entry(it).is_some() => (kind, "map<>"),
            (kind, Some((file, _))) => (kind, &field.type_name()[package(file).len()..]),
            (Type::Int64 | Type::Uint32 | Type::Uint64, _) => (Type::Int32, ""),
            (Type::Bool | Type::Enum, _) => (Type::Int32, ""),
            (Type::Sint64, _) => (Type::Sint32, ""),
            (Type::Sfixed32, _) => (Type::Fixed32, ""),
            (Type::Sfixed64, _) => (Type::Fixed64, ""),
            (Type::Bytes, _) => (Type::String, ""),
            (kind, _) => (kind, field.type_name()),
        },
    };
    Shapes::from_iter(message.field.iter().map(|it| (it.number(), shape(it))))
}

fn compare(new: &Shapes<'_>, old: &Shapes<'_>, report: &mut dyn FnMut(&Field, &str)) {
    for (number, it) in new.iter().chain(old).filter(|it| it.1.label == "required ") {
        if !new.contains_key(number) || old.get(number).is_none_or(|it| it.oneof.is_some()) {
            report(it.field, "is required, so it cannot be added or removed");
        }
    }
    let oneofs: HashSet<_> = new.values().filter_map(|it| it.oneof).collect();
    // For each new oneof, the old oneof or the single field that its members come from.
    let mut sources = HashMap::new();
    for (number, old) in old {
        let (new, source) = (new.get(number), old.oneof.ok_or(number));
        let oneof = new.and_then(|it| it.oneof);
        if oneof != old.oneof && source.is_ok_and(|it| oneofs.contains(it)) {
            report(old.field, "is removed from its oneof");
        } else if oneof.is_some() && *sources.entry(oneof).or_insert(source) != source {
            report(old.field, "now shares a oneof with another existing field");
        }
        let Some(new) = new else { continue };
        let is_number = matches!(old.group, (kind, "") if kind != Type::String);
        let is_relabelled = new.label != old.label && ![new.label, old.label].contains(&"");
        if new.group != old.group || (is_number && is_relabelled) {
            let [from, to] = [old, new].map(|it| it.label.to_owned() + &print::type_name(it.field));
            report(old.field, &format!("changes from {from} to {to}"));
        }
    }
}
