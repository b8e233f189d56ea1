//! What a follower cuts off is set aside.

use super::*;

const WEEK_MS: i64 = 7 * 24 * 3600 * 1000;

#[test]
fn all_that_is_cut_off_is_kept_for_a_week_also_over_a_restart() {
    for (start, cut) in [(0, 31), (0, 0), (9, 3)] {
        let (root, name) = (
            tempfile::tempdir().expect("a directory"),
            TopicPartition::new("t", 0),
        );
        let logs = start_manager(root.path(), &small_segments());
        let log = logs
            .get_or_create(&name, None, small_segments(), NOW_MS)
            .expect("created");
        log.truncate_fully_and_start_at(start).expect("emptied");
        for first in (start..90).step_by(3) {
            append(&log, &batch(first, 3)).expect("appended");
        }
        let expected = read_all(&log, start.max(cut - cut % 3));
        let ((), text) = logged(|| log.set_aside_from(cut, NOW_MS).expect("truncated"));
        let (dir, kept) = (log.dir(), files(&log.dir(), ".truncated"));
        let read = |path| records(&std::fs::read(path).expect("read").into());
        assert_eq!(Vec::from_iter(kept.iter().flat_map(read)), expected);
        assert!(
            kept.iter()
                .all(|path| text.contains(&*path.to_string_lossy())),
            "{text}"
        );
        drop((log, logs));

        let logs = start_manager(root.path(), &small_segments());
        assert_eq!(
            logs.get(&name).expect("online").log_end_offset(),
            cut - cut % 3
        );
        logs.delete_renamed(NOW_MS + WEEK_MS);
        assert_eq!(files(&dir, ".truncated"), kept);
        logs.delete_renamed(NOW_MS + WEEK_MS + 1);
        assert!(files(&dir, ".truncated").is_empty());
    }
}
