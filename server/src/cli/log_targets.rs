//! Log filters may name a module by its path in the `highwater` library, though its lines carry the name of its crate.

/// A path under `highwater::`, and the target that is logged for it.
const TARGETS: &[(&str, &str)] = &[
    ("api", "highwater_broker::api"),
    ("api", "highwater_broker::api::cluster"),
    ("api", "highwater_broker::api::configs"),
    ("api", "highwater_broker::api::controller"),
    ("api", "highwater_broker::api::groups"),
    ("api", "highwater_broker::api::records"),
    ("api", "highwater_broker::api::topics"),
    ("api", "highwater_broker::api::transactions"),
    ("api", "highwater_records::api"),
    ("api", "highwater_wire"),
    ("broker", "highwater_broker::broker"),
    ("config", "highwater_config"),
    ("console", "highwater_console"),
    ("controller", "highwater_controller"),
    ("coordinator::group", "highwater_coordinator"),
    ("coordinator::group", "highwater_groups"),
    ("coordinator::transaction", "highwater_transactions"),
    ("fetch_session", "highwater_records::fetch_session"),
    ("log_dirs", "highwater_broker::log_dirs"),
    ("metadata", "highwater_metadata"),
    ("metrics", "highwater_broker::metrics"),
    ("network", "highwater_network"),
    ("network::client", "highwater_client"),
    ("peer", "highwater_peer"),
    ("refusals", "highwater_records::refusals"),
    ("web", "highwater_web"),
];

/// Adds to each directive such as `highwater::controller=debug` the same one for the crates that it covers.
pub(super) fn expand_library_paths(filter: &str) -> String {
    let mut directives = vec![filter.to_owned()];
    for directive in filter
        .split(',')
        .filter_map(|text| text.strip_prefix("highwater::"))
    {
        let (named, level) =
            directive.split_at(directive.find(['=', '[']).unwrap_or(directive.len()));
        for (path, target) in TARGETS {
            let below = named
                .strip_prefix(path)
                .or(path.starts_with(named).then_some(""));
            directives.extend(below.map(|below| format!("{target}{below}{level}")));
        }
    }
    directives.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_library_path_covers_the_crates_behind_it() {
        for (filter, added) in [
            ("highwater=debug,warn", ""),
            (
                "warn,highwater::peer::lifecycle=debug",
                ",highwater_peer::lifecycle=debug",
            ),
            (
                "highwater::coordinator",
                ",highwater_coordinator,highwater_groups,highwater_transactions",
            ),
            (
                "highwater::network=off",
                ",highwater_network=off,highwater_client=off",
            ),
        ] {
            assert_eq!(expand_library_paths(filter), format!("{filter}{added}"));
        }
    }
}
