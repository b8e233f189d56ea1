//! Settings that change while logs are open.

use super::*;

#[test]
fn a_smaller_key_map_takes_more_passes() {
    let passes = |cleaner_dedupe_buffer_bytes| {
        let dir = tempfile::tempdir().expect("a directory");
        let logs = open(&[dir.path()]);
        let overrides = [
            ("cleanup.policy", "compact"),
            ("internal.segment.bytes", "200"),
            ("min.cleanable.dirty.ratio", "0.01"),
        ];
        let config = LogConfig::from_overrides(&BTreeMap::new(), overrides).expect("valid");
        let log = logs
            .get_or_create(&tp("t", 0), None, config, NOW_MS)
            .expect("created");
        for key in 0..20 {
            let mut builder = RecordBatchBuilder::new();
            builder.append(NOW_MS, Some(&[key]), Some(b"v"));
            let batch = builder.build().expect("a batch");
            log.append_as_leader(&batch, LeaderEpoch(0), AppendOrigin::Client, NOW_MS)
                .expect("appended");
        }
        log.set_high_watermark(log.log_end_offset());
        logs.reconfigure(LogManagerSettings {
            cleaner_dedupe_buffer_bytes,
            ..LogManagerSettings::default()
        });
        (0..20).take_while(|_| logs.run_cleaner(NOW_MS)).count()
    };
    assert_eq!(passes(1 << 20), 1);
    assert!(passes(256) > 1);
}
