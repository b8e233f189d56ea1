//! Puts a container's data into the volume that was mounted for it, although `log.dirs` names another place.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use highwater_config::{VolumeLink, unused_volume_warnings, volume_links};
use rustix::fs::{Access, access};

/// Links each of `dirs` that is new and on no mount into an unused volume, and warns of the volumes that stay unused.
///
/// # Errors
/// When a link cannot be made, so that the data would go with the container.
pub(super) fn use_volumes(dirs: &[PathBuf]) -> anyhow::Result<()> {
    let real = || {
        dirs.iter()
            .map(|dir| real_path(dir))
            .collect::<io::Result<Vec<_>>>()
    };
    for link in volume_links(&real()?)
        .iter()
        .filter(|link| is_new(&link.dir))
    {
        let (dir, volume) = (link.dir.display(), link.volume.display());
        make(link).with_context(|| {
            format!(
                "{dir} is on no volume, and cannot be linked to the one at {volume}. This user must be able to write to \
                 both; or set KAFKA_LOG_DIRS={volume}"
            )
        })?;
        tracing::info!(
            "{dir} is on no volume, so it is now a link to {}",
            link.target.display()
        );
    }
    for warning in unused_volume_warnings(&real()?) {
        tracing::warn!("{warning}");
    }
    Ok(())
}

/// `dir` without the links in that part of it which exists.
fn real_path(dir: &Path) -> io::Result<PathBuf> {
    let dir = std::path::absolute(dir)?;
    let real = dir.ancestors().find_map(|existing| {
        let rest = dir.strip_prefix(existing).ok()?;
        Some(
            existing
                .canonicalize()
                .ok()?
                .components()
                .chain(rest.components())
                .collect(),
        )
    });
    Ok(real.unwrap_or(dir))
}

/// The image has the usual data directories, empty.
fn is_new(dir: &Path) -> bool {
    match dir.read_dir() {
        Ok(mut entries) => entries.next().is_none(),
        Err(error) => error.kind() == ErrorKind::NotFound,
    }
}

fn make(
    VolumeLink {
        dir,
        volume,
        target,
    }: &VolumeLink,
) -> anyhow::Result<()> {
    ensure!(
        target == volume || !volume.join("meta.properties").exists(),
        "the volume is a data directory itself"
    );
    std::fs::create_dir_all(target)?;
    access(target, Access::WRITE_OK)?;
    // With its parents, and then the link takes its place.
    std::fs::create_dir_all(dir)?;
    std::fs::remove_dir(dir)?;
    Ok(std::os::unix::fs::symlink(target, dir)?)
}
