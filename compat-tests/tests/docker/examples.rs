//! Third-party example programs for Apache Kafka, found in the files of a folder.

use std::fs;
use std::path::{Path, PathBuf};

/// Where a program begins, and how it ends.
const FIRST_LINE: &str = "#!/usr/bin/env python3\n";
const LAST_LINES: &str = "\nif __name__ == \"__main__\":\n    main()\n";

/// The folder that `HIGHWATER_EXAMPLES` names; a relative path starts at the project's root.
pub(crate) fn folder() -> PathBuf {
    let folder = std::env::var_os("HIGHWATER_EXAMPLES").expect("HIGHWATER_EXAMPLES is set");
    let folder = compat_tests::cache::workspace_root().join(folder);
    assert!(
        folder.is_dir(),
        "HIGHWATER_EXAMPLES={} is no folder",
        folder.display()
    );
    folder
}

/// Writes the program that calls itself `name` into `to`, byte for byte as it is in one of the files.
pub(crate) fn extract(examples: &Path, name: &str, to: &Path) -> PathBuf {
    let begins = format!("{FIRST_LINE}\"\"\"\n{name} ");
    let files = fs::read_dir(examples).unwrap();
    let found = files.filter_map(|file| {
        // Binary files may lie there.
        let text = fs::read_to_string(file.unwrap().path()).ok()?;
        let program = &text[text.find(&begins)?..];
        let end = program.find(LAST_LINES)? + LAST_LINES.len();
        Some(program[..end].to_owned())
    });
    let found: Vec<String> = found.collect();
    let [program] = found.as_slice() else {
        panic!(
            "{name} is in {} files of {}",
            found.len(),
            examples.display()
        )
    };
    let path = to.join(name);
    fs::write(&path, program).unwrap();
    path
}
