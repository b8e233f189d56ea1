//! Builds the error response to a request of any API, or to the part of a request that is about one topic or partition.
//!
//! Kafka's responses mirror their requests. For each entry in the request's list, the response's list has an entry with
//! the same key and either an error code or a nested list. This code needs to know nothing else about an API.

use bytes::Bytes;
use highwater_replication::cluster::ClusterImage;
use highwater_wire::schema::{Encoding, Field, Kind, Role};

use super::Requests;
use super::message::{Struct, Value};

const MESSAGE: &str = "The test cluster was asked to fail this request.";

/// A topic, or one of its partitions.
#[derive(Debug, Clone, Copy)]
pub(super) struct Target<'a> {
    pub(super) name: &'a str,
    /// The topic id, which newer request versions use instead of the name. `None` if the topic does not exist.
    pub(super) id: Option<[u8; 16]>,
    pub(super) partition: Option<i32>,
}

impl<'a> Target<'a> {
    /// The topic or partition to which a fault is restricted, if any.
    pub(super) fn of(wanted: &'a Requests, image: &ClusterImage) -> Option<Self> {
        wanted.topic.as_deref().map(|name| Target {
            name,
            id: image.topic(name).map(|topic| topic.id.0.into_bytes()),
            partition: wanted.partition,
        })
    }

    /// The request with only the entries that are about the target; `None` if there are none.
    pub(super) fn part_of(&self, request: &Struct) -> Option<Struct> {
        self.filter(request, true, false)
    }

    /// The request without the entries that are about the target; `None` if no entries remain.
    pub(super) fn rest_of(&self, request: &Struct) -> Option<Struct> {
        self.filter(request, false, false)
    }

    fn is_topic(&self, field: &Field, value: &Value) -> bool {
        match field.kind {
            Kind::Uuid => self.id.is_some_and(|id| value.is(&id)),
            _ => value.is(self.name.as_bytes()),
        }
    }

    /// Whether an entry with these keys is about the target. `None` if that depends on the lists within it.
    fn judge<'k>(
        &self,
        keys: impl Iterator<Item = (&'k Field, &'k Value)> + Clone,
        is_in_topic: &mut bool,
    ) -> Option<bool> {
        let of_role = |role| keys.clone().filter(move |(field, _)| field.role == role);
        if of_role(Role::Topic).next().is_some() {
            *is_in_topic = of_role(Role::Topic).any(|(field, value)| self.is_topic(field, value));
            if !*is_in_topic || self.partition.is_none() {
                return Some(*is_in_topic);
            }
        }
        let (_, partition) = of_role(Role::Partition).next()?;
        Some(
            *is_in_topic
                && self
                    .partition
                    .is_some_and(|index| partition.is(&index.to_be_bytes())),
        )
    }

    fn filter(&self, entry: &Struct, keeps_target: bool, mut is_in_topic: bool) -> Option<Struct> {
        let keys = entry
            .fields
            .iter()
            .filter(|(field, _)| !field.is_array)
            .map(|(field, value)| (*field, value));
        if let Some(is_target) = self.judge(keys, &mut is_in_topic) {
            return (is_target == keeps_target).then(|| entry.clone());
        }
        let (mut filtered, mut before, mut after) = (entry.clone(), 0, 0);
        for (field, value) in &mut filtered.fields {
            let Value::Array(elements) = value else {
                continue;
            };
            if !field.has(Role::Topic) && !field.has(Role::Partition) {
                continue;
            }
            before += elements.len();
            let keep = |element: Value| match &element {
                Value::Struct(inner) => self
                    .filter(inner, keeps_target, is_in_topic)
                    .map(Value::Struct),
                key => {
                    let is_target =
                        self.judge([(*field, key)].into_iter(), &mut is_in_topic.clone());
                    (is_target.unwrap_or(false) == keeps_target).then_some(element)
                }
            };
            *elements = std::mem::take(elements)
                .into_iter()
                .filter_map(keep)
                .collect();
            after += elements.len();
        }
        (after > 0 || (before == 0 && !keeps_target)).then_some(filtered)
    }
}

/// Whether a response with these fields has an error code for each topic or partition.
pub(super) fn has_errors_by_topic(response: &[Field]) -> bool {
    response
        .iter()
        .any(|field| field.is_array && field.has(Role::Topic) && field.has(Role::ErrorCode))
}

/// Whether the broker has refused all of a request: the response, or every entry in it, has an error.
pub(super) fn is_refusal(response: &Struct) -> bool {
    let fields = || response.fields.iter();
    let has_own_error =
        fields().any(|(field, value)| field.role == Role::ErrorCode && !value.is(&[0, 0]));
    let lists = fields().filter(|(field, _)| is_list(field));
    let mut entries = lists
        .flat_map(|(_, list)| list.elements())
        .filter_map(|entry| match entry {
            Value::Struct(entry) => Some(entry),
            _ => None,
        })
        .peekable();
    has_own_error || (entries.peek().is_some() && entries.all(is_refusal))
}

/// The error to answer with.
#[derive(Debug, Clone, Copy)]
pub(super) struct Refusal {
    pub(super) encoding: Encoding,
    pub(super) code: i16,
    /// Whether to set the error code at every level of the response that has one, and not only in the innermost
    /// entries.
    pub(super) is_of_whole: bool,
}

impl Refusal {
    /// Builds a response with the schema `fields` that has the error for every entry of `request`.
    pub(super) fn answer(self, fields: &'static [Field], request: &Struct) -> Struct {
        self.entry(fields, &request.fields, false)
    }

    fn entry(
        self,
        fields: &'static [Field],
        asked: &[(&'static Field, Value)],
        is_nested: bool,
    ) -> Struct {
        let fields = fields
            .iter()
            .filter(|field| field.is_mandatory_in(self.encoding.version));
        let list = fields.clone().find(|field| is_list(field));
        let mut entries = list.map_or_else(Vec::new, |list| self.entries(list, asked));
        let has_error = self.is_of_whole || (is_nested && entries.is_empty());
        // An entry's first string is its key, such as a group id, even where the request has another name for that field.
        let name = fields.clone().find(|field| is_nested && is_name(field));
        let is = |one: Option<&Field>, other| one.is_some_and(|one| std::ptr::eq(one, other));
        let values = fields.map(|field| {
            let value = match field.role {
                _ if is(list, field) => Value::Array(std::mem::take(&mut entries)),
                Role::ErrorCode if has_error => Value::number(self.code.into(), 2),
                Role::ErrorMessage if has_error => {
                    Value::Plain(Bytes::from_static(MESSAGE.as_bytes()))
                }
                _ => copied(field, asked, is(name, field)).unwrap_or_else(|| self.default(field)),
            };
            (field, value)
        });
        Struct {
            fields: values.collect(),
            tags: Bytes::new(),
        }
    }

    /// An entry of the response's `list` for each element of the first array in `asked` that is not empty.
    fn entries(self, list: &'static Field, asked: &[(&'static Field, Value)]) -> Vec<Value> {
        let is_by_topic =
            |entry: &Field| entry.fields.iter().any(|field| field.role == Role::Topic);
        let source = asked.iter().find_map(|(field, value)| match value {
            Value::Array(elements) if !elements.is_empty() => Some((*field, elements)),
            _ => None,
        });
        let Some((source, elements)) = source else {
            return Vec::new();
        };
        // The response to AlterReplicaLogDirs lists topics, where the request lists directories with their topics.
        let skips_level =
            is_by_topic(list) && !is_by_topic(source) && source.fields.iter().any(is_by_topic);
        let entries = elements.iter().flat_map(|element| match element {
            Value::Struct(inner) if skips_level => self.entries(list, &inner.fields),
            Value::Struct(inner) => {
                vec![Value::Struct(self.entry(list.fields, &inner.fields, true))]
            }
            key => vec![Value::Struct(self.entry(
                list.fields,
                &[(source, key.clone())],
                true,
            ))],
        });
        entries.collect()
    }

    fn default(self, field: &'static Field) -> Value {
        match field.kind.width() {
            _ if field.is_array => Value::Array(Vec::new()),
            Some(width) => Value::number(field.default, width),
            // Clients expect empty records, not null ones.
            None if field.kind != Kind::Bytes && self.encoding.version >= field.nullable_from => {
                Value::Null
            }
            None if field.kind == Kind::Struct => {
                let refusal = Refusal {
                    is_of_whole: false,
                    ..self
                };
                Value::Struct(refusal.entry(field.fields, &[], false))
            }
            None => Value::Plain(Bytes::new()),
        }
    }
}

fn is_list(field: &Field) -> bool {
    field.is_array && field.has(Role::ErrorCode)
}

fn is_name(field: &Field) -> bool {
    field.kind == Kind::String && field.role != Role::ErrorMessage
}

/// The value that a response field echoes from the request: that of the request field with the same name, or else with
/// the same role.
fn copied(field: &Field, asked: &[(&'static Field, Value)], is_first_name: bool) -> Option<Value> {
    let names = |field: &Field| {
        let untagged = field.fields.iter().filter(|it| it.tag.is_none());
        Vec::from_iter(untagged.map(|it| it.name))
    };
    let fits = |(source, value): &&(&Field, Value)| match value {
        Value::Plain(_) => source.kind == field.kind && !field.is_array,
        Value::Array(_) => {
            field.is_array && source.kind == field.kind && names(source) == names(field)
        }
        _ => false,
    };
    let find = |is_it: &dyn Fn(&Field) -> bool| {
        asked.iter().filter(fits).find(|(source, _)| is_it(source))
    };
    let is_key = matches!(field.role, Role::Topic | Role::Partition);
    let found = find(&|source| source.name == field.name)
        .or_else(|| find(&|source| is_key && source.role == field.role))
        .or_else(|| find(&|_| is_first_name));
    found.map(|(_, value)| value.clone())
}

/// Adds the entries of `refused` to the broker's response to the rest of the request.
pub(super) fn merge(response: &mut Struct, mut refused: Struct) {
    let (Some(entries), Some(added)) = (list_of(response), list_of(&mut refused)) else {
        return;
    };
    for entry in std::mem::take(added) {
        let Value::Struct(mut entry) = entry else {
            continue;
        };
        let is_branch = list_of(&mut entry).is_some_and(|inner| !inner.is_empty());
        let twin = entries
            .iter_mut()
            .find_map(|other| match (other, entry.fields.first()) {
                (Value::Struct(other), Some((_, Value::Plain(key)))) if is_branch => other
                    .fields
                    .first()
                    .is_some_and(|(_, value)| value.is(key))
                    .then_some(other),
                _ => None,
            });
        match twin {
            Some(twin) => merge(twin, entry),
            None => entries.push(Value::Struct(entry)),
        }
    }
}

/// Puts the entries of `refused` in the place of the response's entries for `target`, or of all its entries.
pub(super) fn overwrite(
    mut response: Struct,
    target: Option<&Target<'_>>,
    refused: Struct,
) -> Struct {
    match target.and_then(|target| target.rest_of(&response)) {
        Some(rest) => response = rest,
        None => list_of(&mut response).into_iter().for_each(Vec::clear),
    }
    merge(&mut response, refused);
    response
}

fn list_of(entry: &mut Struct) -> Option<&mut Vec<Value>> {
    entry
        .fields
        .iter_mut()
        .find_map(|(field, value)| match value {
            Value::Array(entries) if is_list(field) => Some(entries),
            _ => None,
        })
}
