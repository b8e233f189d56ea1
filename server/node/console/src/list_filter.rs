//! The filter of a list.

/// Selects the names that contain `part`, in any letter case.
pub(crate) fn containing(part: &str) -> impl Fn(&str) -> bool + use<> {
    let part = part.to_lowercase();
    move |name| part.is_empty() || name.to_lowercase().contains(&part)
}
