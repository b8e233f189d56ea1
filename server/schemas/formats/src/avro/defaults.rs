//! Which defaults Java accepts in a new schema. It ignores logical types and unknown fields, takes any string for an
//! enum, a fixed or bytes, and takes no `1.0` for an int.

use std::collections::HashMap;

use super::{Error, Fields, Id, Kind, Node, Primitive, unions};
use crate::json::{Json, Object};
use crate::{Result, Work};

/// Checks the fields of the records from `first` on.
pub(super) fn check(nodes: &[Node], first: Id) -> Result<()> {
    let mut checker = Checker {
        nodes,
        work: Work::default(),
        verdicts: HashMap::new(),
    };
    for node in &nodes[first..] {
        let Kind::Record { fields, .. } = &node.kind else {
            continue;
        };
        for (name, field) in fields {
            if let Some(default) = &field.default
                && !is_quoted_float(&nodes[field.id], default)
                && let Err(cause) = checker.any(field.id, default)
            {
                return Err(crate::Error::from(Error::InvalidDefault(cause)).in_field(name));
            }
        }
    }
    Ok(())
}

/// Java takes a float in quotes only as the whole default of a field of that type.
fn is_quoted_float(node: &Node, default: &Json) -> bool {
    node.is_floating_point() && default.as_str().is_some_and(|it| it.parse::<f64>().is_ok())
}

/// It recurses only as deeply as the default is nested.
struct Checker<'a> {
    nodes: &'a [Node],
    work: Work,
    /// Whether an object fits a union. Trying all branches again would take exponential time.
    verdicts: HashMap<(Id, *const Json), bool>,
}

impl Checker<'_> {
    fn any(&mut self, id: Id, value: &Json) -> Result<()> {
        self.work.spend(4 + value.text_length() / 32)?;
        let node = &self.nodes[id];
        match (&node.kind, value) {
            (Kind::Union(branches), _) => self.union(id, branches, value),
            (Kind::Record { fields, .. }, Json::Object(object)) => self.record(fields, object),
            (Kind::Array(item), Json::Array(_)) | (Kind::Map(item), Json::Object(_)) => {
                for child in value.children() {
                    self.any(*item, child)?;
                }
                Ok(())
            }
            (Kind::Enum(_) | Kind::Fixed(_), Json::String(_)) => Ok(()),
            (Kind::Primitive(primitive), _) if fits(*primitive, value) => Ok(()),
            _ => Err(Error::misfit(node, value).into()),
        }
    }

    fn record(&mut self, fields: &Fields, object: &Object) -> Result<()> {
        for (name, field) in fields {
            self.work.spend(1 + name.len() / 32)?;
            let checked = match object.get(name) {
                Some(value) => self.any(field.id, value),
                None if field.default.is_some() => Ok(()),
                None => Err(Error::MissingField.into()),
            };
            checked.map_err(|it| it.in_field(name))?;
        }
        Ok(())
    }

    /// Since Avro 1.12, a default may fit any branch.
    fn union(&mut self, id: Id, branches: &[Id], value: &Json) -> Result<()> {
        let key = (id, &raw const *value);
        let fits = match self.verdicts.get(&key) {
            Some(known) => *known,
            None => self.fits_any(branches, value)?,
        };
        if value.as_object().is_some() {
            self.work.spend(unions::STEPS_TO_REMEMBER)?;
            self.verdicts.insert(key, fits);
        }
        if fits {
            return Ok(());
        }
        let misfit = Error::misfit(&self.nodes[id], value);
        Err(unions::with_branches(misfit.into(), self.nodes, branches))
    }

    fn fits_any(&mut self, branches: &[Id], value: &Json) -> Result<bool> {
        for branch in branches {
            match self.any(*branch, value) {
                Ok(()) => return Ok(true),
                Err(error) if error.limit().is_some() => return Err(error),
                Err(_) => {}
            }
        }
        Ok(false)
    }
}

fn fits(primitive: Primitive, value: &Json) -> bool {
    match primitive {
        Primitive::Null => matches!(value, Json::Null),
        Primitive::Boolean => matches!(value, Json::Bool(_)),
        Primitive::Int => value.parse_number::<i32>().is_some(),
        Primitive::Long => value.parse_number::<i64>().is_some(),
        Primitive::Float => matches!(value, Json::Number(_)),
        Primitive::Double => value.parse_number().is_some_and(f64::is_finite),
        Primitive::Bytes | Primitive::String => matches!(value, Json::String(_)),
    }
}
