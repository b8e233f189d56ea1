//! The copy of the source tree that has all defects, each behind its switch.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use super::defect::Defect;

const DEFECTS: &str = "server/simulation/defects";
const COPY: &str = "target/defects";
/// What cargo needs. `.cargo` is found above the copy.
const SOURCES: &[&str] = &[
    "Cargo.toml",
    "Cargo.lock",
    "storage",
    "replication",
    "server",
    "compat-tests",
];

/// The root of the source tree that the working directory is in.
pub(super) fn find_root() -> Result<PathBuf> {
    let current = std::env::current_dir()?;
    let root = current.ancestors().find(|dir| dir.join(DEFECTS).is_dir());
    Ok(root
        .context("this command runs inside Highwater's source tree")?
        .to_owned())
}

pub(super) fn read_defects(root: &Path) -> Result<Vec<Defect>> {
    let read = |path: &PathBuf| {
        let name = path.file_name()?.to_str()?.strip_suffix(".defect")?;
        let parse = || Defect::parse(name, &fs::read_to_string(root.join(path))?);
        Some(parse().with_context(|| path.display().to_string()))
    };
    files(root, &[DEFECTS])?.iter().filter_map(read).collect()
}

/// Brings the copy up to date, builds it, and returns its `simulation` binary.
pub(super) fn build(root: &Path, defects: &[Defect]) -> Result<PathBuf> {
    let copy = root.join(COPY);
    sync(root, &copy, patch(root, defects)?)
        .with_context(|| format!("cannot update {}", copy.display()))?;
    let status = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .args([
            "build",
            "--package=simulation",
            "--profile=simulation",
            "--target-dir=target",
        ])
        .current_dir(&copy)
        .status()
        .context("cannot run cargo")?;
    ensure!(
        status.success(),
        "the copy in {} does not build",
        copy.display()
    );
    Ok(copy.join("target/simulation/simulation"))
}

/// The new text of each file that a defect changes.
fn patch(root: &Path, defects: &[Defect]) -> Result<BTreeMap<PathBuf, String>> {
    let mut patched = BTreeMap::new();
    for defect in defects {
        for edit in &defect.edits {
            let place = || {
                format!(
                    "{DEFECTS}/{}.defect does not fit {}",
                    defect.name,
                    edit.path.display()
                )
            };
            let mut source = match patched.remove(&edit.path) {
                Some(source) => source,
                None => format!(
                    "#![allow(unused_parens)] {}",
                    fs::read_to_string(root.join(&edit.path)).with_context(place)?
                ),
            };
            edit.apply(&mut source).with_context(place)?;
            patched.insert(edit.path.clone(), source);
        }
    }
    Ok(patched)
}

/// Writes only files that differ, so that cargo rebuilds no more than it must.
fn sync(root: &Path, copy: &Path, mut patched: BTreeMap<PathBuf, String>) -> Result<()> {
    let wanted = files(root, SOURCES)?;
    for stale in files(copy, SOURCES)?.difference(&wanted) {
        fs::remove_file(copy.join(stale))?;
    }
    for path in wanted {
        let bytes = match patched.remove(&path) {
            Some(text) => text.into_bytes(),
            None => fs::read(root.join(&path))?,
        };
        let path = copy.join(path);
        if !fs::read(&path).is_ok_and(|present| present == bytes) {
            fs::create_dir_all(path.with_file_name(""))?;
            fs::write(path, bytes)?;
        }
    }
    Ok(())
}

/// The files at and below `tops`, relative to `root`, without what builds and package managers leave there.
fn files(root: &Path, tops: &[&str]) -> Result<BTreeSet<PathBuf>> {
    let mut pending: Vec<_> = tops.iter().map(PathBuf::from).collect();
    let mut files = BTreeSet::new();
    while let Some(path) = pending.pop() {
        let full = root.join(&path);
        if full.is_file() {
            files.insert(path);
        } else if full.is_dir()
            && !["target", "node_modules", ".venv"]
                .iter()
                .any(|name| path.ends_with(name))
        {
            for entry in fs::read_dir(full)? {
                pending.push(path.join(entry?.file_name()));
            }
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    #[test]
    fn every_defect_fits_the_source() -> Result<()> {
        let root = find_root()?;
        let defects = read_defects(&root)?;
        assert!(defects.len() >= 25);
        patch(&root, &defects).map(drop)
    }

    #[test]
    fn a_sync_touches_only_what_differs() -> Result<()> {
        let dir = tempfile::tempdir()?;
        let (root, copy) = (dir.path(), dir.path().join(COPY));
        let [same, patched, gone] = ["server/same", "server/patched", "server/gone"];
        fs::create_dir(root.join("server"))?;
        for path in [same, patched, gone] {
            fs::write(root.join(path), "old")?;
        }
        sync(root, &copy, BTreeMap::new())?;
        fs::File::open(copy.join(same))?.set_modified(SystemTime::UNIX_EPOCH)?;
        fs::remove_file(root.join(gone))?;
        sync(root, &copy, [(patched.into(), "new".to_owned())].into())?;
        assert_eq!(
            copy.join(same).metadata()?.modified()?,
            SystemTime::UNIX_EPOCH
        );
        assert_eq!(fs::read_to_string(copy.join(patched))?, "new");
        assert_eq!(fs::read_to_string(root.join(patched))?, "old");
        assert!(!copy.join(gone).exists());
        Ok(())
    }
}
