//! What the documents say of the code is so.

mod layers;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use highwater_broker::api::{api, api_name, apis};
use highwater_network::ListenerKind::{Broker, Controller};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

#[test]
fn the_table_of_apis_is_what_api_versions_advertises() {
    let keys: BTreeSet<i16> = apis(Broker)
        .chain(apis(Controller))
        .map(|api| api.key)
        .collect();
    let mut table =
        "| key | API | broker listener | controller listener |\n|---:|---|---|---|\n".to_owned();
    for key in keys {
        let [broker, controller] = [Broker, Controller].map(|kind| {
            match api(kind, key).map(|api| (api.advertised_min_version, api.max_version)) {
                None => String::new(),
                Some((min, max)) if min == max => min.to_string(),
                Some((min, max)) => format!("{min}–{max}"),
            }
        });
        table += &format!("| {key} | {} | {broker} | {controller} |\n", api_name(key));
    }
    let page = fs::read_to_string(root().join("server/protocol/README.md")).unwrap();
    assert!(
        format!("{page}\n").contains(&format!("{table}\n")),
        "server/protocol/README.md needs this table:\n\n{table}"
    );
}

#[test]
fn every_path_in_the_architecture_exists() {
    let page = fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    let folders = ["server/", "storage/", "replication/", "compat-tests/"];
    let is_path = |text: &&str| folders.iter().any(|folder| text.starts_with(folder));
    let paths: Vec<&str> = page.split('`').filter(is_path).collect();
    assert!(!paths.is_empty());
    let missing: Vec<_> = paths
        .iter()
        .filter(|path| !root().join(path).exists())
        .collect();
    assert!(missing.is_empty(), "{missing:?}");
}
