//! The disk as a process sees it, judged by the real files.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use rustix::io::Errno;

use super::{Disk, Operation, Speed};
use crate::process::Process;
use crate::scheduler::{crash, now_ms, rng, run};

/// The distinct results of `test` over many seeds, sorted.
fn outcomes<T: Ord + 'static>(test: fn(&Disk) -> io::Result<T>) -> Vec<T> {
    let of_seed = |seed| {
        let dir = tempfile::tempdir_in("/dev/shm").expect("a directory");
        let root = dir.path().join("disk");
        run(seed, move || test(&Disk::new(root, rng()))).expect("the calls succeed")
    };
    Vec::from_iter((0..100).map(of_seed).collect::<BTreeSet<_>>())
}

fn at(disk: &Disk, name: &str) -> PathBuf {
    disk.root().join(name)
}

fn put(disk: &Disk, name: &str, text: &str) -> io::Result<File> {
    let path = at(disk, name);
    disk.create_dir(path.parent().expect("a parent"), true)?;
    let file = disk.open(
        &path,
        File::options().write(true).create(true).truncate(true),
    )?;
    disk.write_all(&file, text.as_bytes())?;
    Ok(file)
}

/// The files' texts joined, with `-` for an absent one.
fn texts(disk: &Disk, names: &[&str]) -> String {
    names
        .iter()
        .map(|name| fs::read_to_string(at(disk, name)).unwrap_or("-".into()))
        .collect()
}

fn errno<T>(result: io::Result<T>) -> Option<Errno> {
    Errno::from_io_error(&result.err()?)
}

fn until_crash(disk: &Disk, work: fn(&Disk) -> io::Result<()>) {
    let own = disk.clone();
    Process::spawn("node", move || panic!("no crash: {:?}", work(&own))).wait();
    disk.release();
}

#[test]
fn replacing_a_file_needs_both_syncs() {
    fn replace(disk: &Disk, syncs_file: bool, syncs_dir: bool) -> io::Result<String> {
        put(disk, "a", "1")?;
        disk.sync_everything();
        let file = put(disk, "tmp", "2")?;
        if syncs_file {
            disk.sync(&file)?;
        }
        disk.rename(&at(disk, "tmp"), &at(disk, "a"))?;
        if syncs_dir {
            disk.sync(&disk.open(disk.root(), File::options().read(true))?)?;
        }
        disk.cut_power();
        Ok(texts(disk, &["a"]))
    }
    assert_eq!(outcomes(|disk| replace(disk, true, true)), ["2"]);
    assert_eq!(outcomes(|disk| replace(disk, true, false)), ["1", "2"]);
    assert_eq!(outcomes(|disk| replace(disk, false, true)), ["", "\0", "2"]);
}

#[test]
fn truncation_by_open_and_removal_may_be_undone() {
    let left = outcomes(|disk| {
        put(disk, "d/a", "1")?;
        disk.sync_everything();
        put(disk, "d/a", "")?;
        disk.remove_dir_all(&at(disk, "d"))?;
        assert!(!at(disk, "d").exists());
        disk.cut_power();
        Ok(texts(disk, &["d/a"]))
    });
    assert_eq!(left, ["", "-", "1"]);
}

#[test]
fn a_slow_sync_does_not_cover_what_is_written_meanwhile() {
    let left = outcomes(|disk| {
        let file = put(disk, "a", "")?;
        disk.sync_everything();
        disk.write_all(&file, b"1")?;
        disk.set_sync_delay(1 << 30);
        std::thread::scope(|scope| {
            let sync = scope.spawn(|| disk.sync(&file));
            std::thread::sleep(Duration::from_secs(1));
            disk.clear_faults();
            disk.write_all(&file, b"2")?;
            assert!(!sync.is_finished(), "at {}", now_ms());
            sync.join().expect("no panic")
        })?;
        disk.cut_power();
        Ok(texts(disk, &["a"]))
    });
    assert_eq!(left, ["1", "1\0", "12"]);
}

#[test]
fn a_failed_sync_is_reported_once_to_each_descriptor_and_loses_the_data() {
    let left = outcomes(|disk| {
        let (other, file) = (put(disk, "a", "")?, put(disk, "a", "1")?);
        disk.fail_next(Operation::Sync, 0);
        for file in [file, other] {
            assert_eq!(errno(disk.sync(&file)), Some(Errno::IO));
            disk.sync(&file)?;
        }
        disk.sync_everything();
        assert_eq!(texts(disk, &["a"]), "1");
        disk.cut_power();
        Ok(texts(disk, &["a"]))
    });
    assert_eq!(left, ["\0"]);
}

#[test]
fn a_full_disk_has_only_reserved_and_freed_space() {
    outcomes(|disk| {
        let usable = || disk.space(disk.root()).map(|space| space.usable_bytes);
        put(disk, "zeros", &"\0".repeat(8192))?;
        let file = put(disk, "a", "")?;
        disk.reserve(&file, 1000)?;
        disk.set_full(true);
        let room = 1000 + usable()?;
        assert_eq!(disk.write_at(&file, &[1; 2000], 0)? as u64, room);
        assert_eq!(errno(disk.write_at(&file, &[1], room)), Some(Errno::NOSPC));
        assert_eq!(errno(disk.reserve(&file, 2000)), Some(Errno::NOSPC));
        disk.remove_file(&at(disk, "zeros"))?;
        disk.write_all_at(&file, &[1; 192], room)?;
        assert_eq!(usable()?, 8000);
        Ok(())
    });
}

#[test]
fn a_disk_with_a_size_has_what_its_files_and_other_programs_leave() {
    outcomes(|disk| {
        let space =
            || (disk.space(disk.root())).map(|space| (space.total_bytes, space.usable_bytes));
        put(disk, "folder/old", &"1".repeat(300))?;
        disk.set_capacity(1000);
        let file = put(disk, "a", "")?;
        disk.reserve(&file, 200)?;
        assert_eq!(space()?, (1000, 500));
        assert_eq!(disk.write_at(&file, &[1; 2000], 0)?, 700);
        assert_eq!(errno(disk.write_at(&file, &[1], 700)), Some(Errno::NOSPC));
        disk.set_len(&file, 600)?;
        disk.take_free_space();
        disk.clear_faults();
        assert_eq!(errno(disk.reserve(&file, 601)), Some(Errno::NOSPC));
        disk.remove_dir_all(&at(disk, "folder"))?;
        assert_eq!(space()?, (1000, 300));
        disk.empty("");
        assert_eq!(space()?, (1000, 900));
        Ok(())
    });
}

#[test]
fn a_nearly_full_disk_takes_what_fits() {
    let written = outcomes(|disk| {
        disk.set_nearly_full(1500);
        disk.write_at(&put(disk, "a", &"1".repeat(1000))?, &[1; 1000], 1000)
    });
    assert_eq!(written, [500]);
}

#[test]
fn a_slow_disk_takes_time_for_names_syncs_and_bytes() {
    let simulated_ms = outcomes(|disk| {
        disk.set_speed(Some(Speed {
            call_ms: 100,
            bytes_per_ms: 4,
        }));
        let file = put(disk, "folder/a", "123456")?;
        disk.write_all(&file, b"78")?;
        disk.sync(&file)?;
        let file = disk.open(&at(disk, "folder/a"), File::options().read(true))?;
        disk.read_up_to(&file, 100)?;
        Ok(now_ms())
    });
    assert_eq!(simulated_ms, [3 * 100 + 2 * 8 / 4]);
}

#[test]
fn on_a_disk_that_hangs_as_a_whole_no_folder_is_made() {
    let seen = outcomes(|disk| {
        disk.set_hung(Some(String::new()));
        let own = disk.clone();
        let maker = std::thread::spawn(move || own.create_dir(&at(&own, "a"), false));
        std::thread::sleep(Duration::from_secs(5));
        let during = at(disk, "a").exists();
        disk.set_hung(None);
        maker.join().expect("no panic")?;
        Ok((during, at(disk, "a").exists()))
    });
    assert_eq!(seen, [(false, true)]);
}

#[test]
fn a_crash_comes_before_during_or_after_the_call() {
    let left = outcomes(|disk| {
        disk.crash_after(Operation::Write, 1);
        until_crash(disk, |disk| disk.write_all(&put(disk, "a", "1")?, b"23"));
        Ok(texts(disk, &["a"]))
    });
    assert_eq!(left, ["1", "12", "123"]);
}

#[test]
fn a_crash_can_wait_for_a_name() {
    let left = outcomes(|disk| {
        disk.crash_after_change_of(".swap", 1);
        until_crash(disk, |disk| {
            put(disk, "a", "1")?;
            disk.rename(&at(disk, "a"), &at(disk, "a.swap"))?;
            disk.read_dir(disk.root())?;
            put(disk, "b", "2").map(drop)
        });
        Ok(texts(disk, &["a.swap", "b"]))
    });
    assert_eq!(left, ["1", "12"]);
}

#[test]
fn release_frees_locks_and_spares_reused_descriptors() {
    outcomes(|disk| {
        drop(put(disk, "lock", "")?);
        let foreign = File::create(disk.root().with_file_name("disk2"))?;
        until_crash(disk, |disk| {
            let file = put(disk, "lock", "")?;
            file.try_lock()?;
            crash()
        });
        foreign.set_len(1)?;
        assert!(put(disk, "lock", "")?.try_lock().is_ok());
        Ok(())
    });
}

#[test]
fn emptying_restoring_and_detaching_are_durable_and_touch_nothing_else() {
    outcomes(|disk| {
        let after_power_cut = || {
            disk.cut_power();
            texts(disk, &["d/p/a", "d/b", "e/c"])
        };
        disk.set_modified(&put(disk, "d/p/a", "1")?, SystemTime::UNIX_EPOCH)?;
        let backup = disk.backup();
        for name in ["d/p/a", "d/b", "e/c"] {
            put(disk, name, "2")?;
        }
        disk.sync_everything();
        disk.detach("d");
        assert_eq!(errno(put(disk, "d/b", "3")), Some(Errno::IO));
        assert_eq!(after_power_cut(), "--2");
        disk.attach("d");
        assert_eq!(after_power_cut(), "222");
        disk.restore(&backup, "d");
        assert_eq!(after_power_cut(), "1-2");
        assert_eq!(disk.modified(&at(disk, "d/p/a"))?, SystemTime::UNIX_EPOCH);
        disk.empty("e");
        assert_eq!(after_power_cut(), "1--");
        assert!(at(disk, "e").is_dir());
        disk.empty("");
        assert_eq!(fs::read_dir(disk.root())?.count(), 0);
        disk.restore(&backup, "d/p");
        assert_eq!(after_power_cut(), "1--");
        Ok(())
    });
}

#[test]
fn a_failed_writeback_is_reported_once_a_descriptor_and_forgotten_with_the_inode() {
    let test = |disk: &Disk| {
        let open = |name| disk.open(&at(disk, name), File::options().write(true));
        let (first, second) = (put(disk, "open", "1")?, open("open")?);
        disk.finish_writeback(&put(disk, "written", "2")?)?;
        put(disk, "cached", "3")?;
        disk.fail_writeback(|_, _| true);
        let mut fails = vec![disk.sync(&open("cached")?).is_err()];
        put(disk, "evicted", "4")?;
        disk.fail_writeback(|_, _| true);
        let names = ["open", "written", "cached", "evicted"];
        let before = texts(disk, &names);
        disk.evict_closed_files();
        fails.push(disk.check_writeback(&first).is_err());
        for file in [&first, &second, &open("open")?, &open("evicted")?] {
            fails.push(disk.sync(file).is_err());
        }
        let after = texts(disk, &names);
        disk.drop_cache(&first)?;
        Ok((fails, [before, after, texts(disk, &names)]))
    };
    let fails = vec![true, true, false, true, false, false];
    let texts = ["1234", "12\0\0", "\x002\0\0"].map(str::to_owned);
    assert_eq!(outcomes(test), [(fails, texts)]);
}

#[test]
fn a_backup_that_is_laid_over_a_directory_removes_nothing() {
    let test = |disk: &Disk| {
        put(disk, "d/changed", "1")?;
        put(disk, "d/removed", "2")?;
        let backup = disk.backup();
        put(disk, "d/changed", "3")?;
        put(disk, "d/new", "4")?;
        disk.remove_file(&at(disk, "d/removed"))?;
        disk.overlay(&backup, "d");
        Ok(texts(disk, &["d/changed", "d/removed", "d/new"]))
    };
    assert_eq!(outcomes(test), ["124"]);
}
