//! Data that earlier releases wrote opens with every record, setting and offset.

mod checks;
mod defects;
mod expected;
mod growth;

use std::net::SocketAddr;
use std::path::Path;

use highwater_storage::{LogConfig, LogManager, LogManagerSettings, TopicPartition};
use tempfile::TempDir;

pub(super) use self::checks::{tool, wait_for_level, wait_until_in_sync};
use self::expected::{Brokers, Contents, Expected, Particulars};
use super::child::Running;
use super::process::reserve_port;
use super::stored_nodes::{SCRAM, Three, start, unpack};

/// Two tests for each row: a release's commit, its [`Contents`], and the [`Particulars`] of one broker and of three.
macro_rules! releases {
    ($($release:ident: $contents:ident, $of_one:expr, $of_three:expr;)*) => {$(
        mod $release {
            use super::{Contents, assert_one_opens, assert_three_open};

            const COMMIT: &str = stringify!($release).split_at("of_".len()).1;

            #[test]
            fn a_killed_broker_opens_whole() {
                assert_one_opens(COMMIT, Contents::$contents, $of_one);
            }

            #[test]
            fn a_stopped_cluster_opens_whole() {
                assert_three_open(COMMIT, Contents::$contents, $of_three);
            }
        }
    )*};
}

releases! {
    of_2edcb69: Records,
        ("TD4Fh6LQRFq9WLGr9FJjCg PxKTTltCTGaPC8JQM8rARg 39Lh0fbMSUqJ-TYwOYl9RQ", &[]),
        ("c5390YHGRVeAmAWY_FXF2Q yJStZypOR_mpunWyBMGcug blQc-Hm7R7qEwrLoYClpeQ", &[]);
    of_c3dabff: Transactions,
        ("TD4Fh6LQRFq9WLGr9FJjCg PxKTTltCTGaPC8JQM8rARg 39Lh0fbMSUqJ-TYwOYl9RQ sVgnD3VAQki_F-aa7HkjcQ", &[98, 110]),
        ("c5390YHGRVeAmAWY_FXF2Q yJStZypOR_mpunWyBMGcug blQc-Hm7R7qEwrLoYClpeQ 17I_A_5hS8KMJpCoJdjseA", &[110, 98]);
    of_da0f3e6: ShareGroup,
        ("TD4Fh6LQRFq9WLGr9FJjCg PxKTTltCTGaPC8JQM8rARg 39Lh0fbMSUqJ-TYwOYl9RQ xTwjhcOkRc6-SLteMOAr6Q \
          Cw90BRcDQ2GV9wkb9aAOfA", &[98, 110]),
        ("c5390YHGRVeAmAWY_FXF2Q yJStZypOR_mpunWyBMGcug blQc-Hm7R7qEwrLoYClpeQ A47KulMeQ3qGegagJekRXg \
          reW7F6M2S8Ohhx8JqNgN4g", &[110, 98]);
    of_d3bba7d: ShareGroup,
        ("TD4Fh6LQRFq9WLGr9FJjCg PxKTTltCTGaPC8JQM8rARg 39Lh0fbMSUqJ-TYwOYl9RQ _EML7wklQeqHPR6oMzJryQ \
          ZwuDmm5XQMejt8_3HDN7Bg", &[98, 110]),
        ("c5390YHGRVeAmAWY_FXF2Q yJStZypOR_mpunWyBMGcug blQc-Hm7R7qEwrLoYClpeQ BN7iQfPzRGa-SDNsGmHosQ \
          kcqMt7RzSh-XUGHFal2-Sw", &[110, 98]);
    of_e7ff8fa: Registry,
        ("TD4Fh6LQRFq9WLGr9FJjCg PxKTTltCTGaPC8JQM8rARg 39Lh0fbMSUqJ-TYwOYl9RQ CrWXXZ4zSaqhVg1d9ls19w \
          ucBITIF8TTexlVm2ksCvhA NTSSPSMIT5qLMmfuwNcLGw B-8xSOVIRHuDmu2SSUh9Bg", &[98, 110]),
        ("c5390YHGRVeAmAWY_FXF2Q yJStZypOR_mpunWyBMGcug blQc-Hm7R7qEwrLoYClpeQ xPr6gWWKRZCovD0DxHChbg \
          DGoUZ4LRRC2jrIxTqsCBuw 1S4NlkFPSoSk390-pPCThw XYYaS_taSOiLkmdb1loUvw", &[110, 98]);
    of_d23cf32: Removals,
        ("TD4Fh6LQRFq9WLGr9FJjCg PxKTTltCTGaPC8JQM8rARg 39Lh0fbMSUqJ-TYwOYl9RQ 5hOH5cUXSRWsndQnvDWGwQ \
          ofJXzSV-QkSTUTcxbsDWXw QGVqt7_lT8-0fW2FtjKwmg 4aYvWnGGQ_GmLRXR8lxtfA hBFrhsA6Rduu0BdxH3WIUw \
          laII-E9LT5KWskJFZhVnIQ", &[98, 110]),
        ("c5390YHGRVeAmAWY_FXF2Q yJStZypOR_mpunWyBMGcug blQc-Hm7R7qEwrLoYClpeQ qxj_qcUJQ_-QORnajHIBBw \
          u1yC_diGQluNSreIDNB-lQ ocpiXUpoSN6dbX9j7hiUrA u7PEzvpzQDK0xtfmUx92Gg zrlSvkYLQiOI4E2gGh-Sfg \
          luFNDeEUSu6ynHxmSwNVbg", &[110, 98]);
    of_0893149: Removals,
        ("0-n3hsDmTPiKgH6PZvudjQ 39Lh0fbMSUqJ-TYwOYl9RQ 5lYKt66lSaKH-F-jLNSaaw DLH463rcQIGlZB3F1LgEvg \
          MT4mxQAqRHax9F4JqGIgQQ OHewtrFIRdemF6x0hoqoew PxKTTltCTGaPC8JQM8rARg TD4Fh6LQRFq9WLGr9FJjCg \
          tzOgJiNqRbCE3nVDwlD_7g", &[110, 98]),
        ("13TfGXWgSHWBDlvgy_4PSA CXqfKR__REmQickBbKmAhg KSzdN6jPQVS4hO9PXt4S8g _eUdAut9Q2-n2APl4oS0lw \
          blQc-Hm7R7qEwrLoYClpeQ c5390YHGRVeAmAWY_FXF2Q d1ikWANxR6a6gjx7THZp5g eRVc0tBvS5CmXW4Ep7rRyQ \
          yJStZypOR_mpunWyBMGcug", &[98, 110]);
    of_1870bdd: Removals,
        ("39Lh0fbMSUqJ-TYwOYl9RQ 76nehS15TLG7KlmGws78eA PxKTTltCTGaPC8JQM8rARg QhBcmpFVS6GEH6M3oVsLJg \
          TD4Fh6LQRFq9WLGr9FJjCg bgZyAc7uRwqTr1ZSe4nVYQ fTJLd-ICTK2dKcNXjM4UPg klncpiHoS4mdzWBQ4U0PpA \
          mS2zopawQcWhdJtnCHFNjA", &[110, 98]),
        ("370gXbA8QM6XI_8I_QjHhQ 9v88ausfQPelXF0xKnBG0Q Fh7clOE-QHa_v_87fvb1hg QTc5prpHRpe22A-cw8zQbg \
          blQc-Hm7R7qEwrLoYClpeQ c5390YHGRVeAmAWY_FXF2Q nIeFmyC1TLO7w7bIaCLyLg ueTp8PCXRCGnrkZcmnqFRQ \
          yJStZypOR_mpunWyBMGcug", &[110, 98]);
    of_8b655b3: Removals,
        ("39Lh0fbMSUqJ-TYwOYl9RQ 3zlrJcLCSVa7k8XJ1rKVIw EbLlwZOnTGiAGWoR1vwuSQ PxKTTltCTGaPC8JQM8rARg \
          TD4Fh6LQRFq9WLGr9FJjCg W1d0RivTSeyHeCSmUwBt6g _dWMoo9YTSORR9Asx9Dx1g kAJRKFk3SW-T6HqzOm0L9w \
          q1xDMULNRgy7dBMg86MhXA", &[98, 110]),
        ("0VVBuPBKR2OzM0dAqdqamQ S4UIjeDYRqK9URkAmbKffA WFyRpn5FTkC-A-5-DIpbgw ZOKzR479T9mgNBFU_h_RyA \
          blQc-Hm7R7qEwrLoYClpeQ c5390YHGRVeAmAWY_FXF2Q iMG7iRHHSwmxqxDkW_8AsA yJStZypOR_mpunWyBMGcug \
          yu6_W9zITl2UikqDyy5eWA", &[98, 110]);
    of_63b0f65: Removals,
        ("39Lh0fbMSUqJ-TYwOYl9RQ 8rNHtVmmSsukl1W3y1g44Q IQUZX8XfTEm0slZUQ4e99g J-vD4jTVTU66wxLneOtSOA \
          O1A6QszJTcecM0d306cSuw PxKTTltCTGaPC8JQM8rARg TD4Fh6LQRFq9WLGr9FJjCg kcb1Lp56R5-WUlKFuLMlpA \
          oZzcFAqJSHO8DmdW2wEVhg", &[110, 98]),
        ("7BGuZnFgR_CsZaC1oWfvVg K7d7pp_xSSueI8sZs8SeYQ Ys_rwQRASpCto_LqESLEzA blQc-Hm7R7qEwrLoYClpeQ \
          c5390YHGRVeAmAWY_FXF2Q jD25zkYJR5KUPJmPutigaA mGxbT9-qRaqKS9rYJqDngw wiHwBLIKTjKYGZsWD9LESg \
          yJStZypOR_mpunWyBMGcug", &[98, 110]);
}

/// A broker that runs on an archive.
struct Opened<'a> {
    broker: SocketAddr,
    login: SocketAddr,
    registry: Option<SocketAddr>,
    dir: &'a TempDir,
    log_dir: &'a Path,
}

impl Opened<'_> {
    fn registry_setting(&self) -> String {
        let address = self.registry.map(|address| address.to_string());
        format!("schema.registry.listeners={}", address.unwrap_or_default())
    }

    /// Checks what the archive holds beyond records, settings and offsets.
    fn assert_additions(&self, contents: Contents) {
        if contents >= Contents::Transactions {
            checks::assert_transactions_kept(self.broker, self.log_dir);
            checks::assert_clients_kept(self.broker, self.login, self.dir);
        }
        if contents >= Contents::ShareGroup {
            checks::assert_share_group_resumes(self.broker);
        }
        if let Some(registry) = self.registry {
            checks::assert_registry_kept(self.broker, registry);
        }
        if contents >= Contents::Removals {
            checks::assert_removals_kept(self.broker);
        }
    }
}

fn assert_one_opens(commit: &str, contents: Contents, particulars: Particulars) {
    let expected = Expected::new(contents, Brokers::One, particulars);
    let dir = &unpack(&format!("one-{commit}.tar.gz"));
    let log_dir = &dir.path().join("one");
    let segments = expected.segments(log_dir);
    let reserved = [reserve_port(), reserve_port(), reserve_port()];
    let [broker, login, registry] = reserved.each_ref().map(|(_, address)| *address);
    let registry = (contents >= Contents::Registry).then_some(registry);
    let opened = Opened {
        broker,
        login,
        registry,
        dir,
        log_dir,
    };
    let listeners = format!("listeners=PLAINTEXT://{broker},SASL_PLAINTEXT://{login}");
    let registry = opened.registry_setting();
    let overrides = [&[listeners.as_str(), &registry][..], &SCRAM].concat();
    // The second start reads what the first has made of the files.
    for is_first_start in [true, false] {
        let running = start(log_dir, &overrides);
        checks::assert_served(broker, &expected, &segments);
        if contents == Contents::Records {
            assert_new_features_can_be_disabled(broker, is_first_start);
        } else {
            checks::wait_for_latest_features(broker);
        }
        opened.assert_additions(contents);
        checks::assert_metadata_grows(broker, is_first_start);
        running.stop();
        assert!(expected.segments(log_dir) == segments);
    }
}

/// Features that are new to a folder are turned on. Turned off by the operator, they stay off.
fn assert_new_features_can_be_disabled(broker: SocketAddr, is_first_start: bool) {
    for (feature, latest) in [("transaction.version", "2"), ("group.version", "1")] {
        wait_for_level(broker, feature, if is_first_start { latest } else { "0" });
    }
    tool(
        broker,
        "features disable --feature transaction.version --feature group.version",
    );
}

fn assert_three_open(commit: &str, contents: Contents, particulars: Particulars) {
    let expected = Expected::new(contents, Brokers::Three, particulars);
    let dir = &unpack(&format!("three-{commit}.tar.gz"));
    let three = Three::new(dir);
    let segments = expected.segments(&three.log_dirs[0]);
    let (_reserved, registry) = reserve_port();
    // The second start follows a kill of all three.
    for node in [0, 1] {
        let broker = three.layout.broker(node + 1);
        let opened = Opened {
            broker,
            login: three.layout.login(node + 1),
            registry: (contents >= Contents::Registry).then_some(registry),
            dir,
            log_dir: &three.log_dirs[0],
        };
        let mut commands = [0, 1, 2].map(|node| three.command(node));
        commands[node].args(["--override", &opened.registry_setting()]);
        let running = Running::start_all(commands);
        checks::assert_served(broker, &expected, &segments);
        checks::wait_for_latest_features(broker);
        if contents == Contents::Records {
            checks::assert_consumer_protocol_resumes(broker);
        }
        opened.assert_additions(contents);
        checks::assert_metadata_grows(broker, node == 0);
        drop(running);
        for log_dir in &three.log_dirs {
            assert!(expected.segments(log_dir) == segments, "{log_dir:?}");
        }
    }
}

/// A broker forgets a producer after 25 days at most. So the logs are opened here, as on the day on which they were written.
#[test]
fn stored_producers_are_known_until_they_expire() {
    for (archive, log_dir, written_ms) in [
        ("one-c3dabff.tar.gz", "one", 1_798_261_200_000),
        ("three-c3dabff.tar.gz", "three/broker-1", 1_798_261_200_000),
        ("one-da0f3e6.tar.gz", "one", 1_798_444_800_000),
        ("three-da0f3e6.tar.gz", "three/broker-1", 1_798_444_800_000),
    ] {
        let dir = unpack(archive);
        let settings = LogManagerSettings {
            log_dirs: vec![dir.path().join(log_dir)],
            ..LogManagerSettings::default()
        };
        let logs = LogManager::open(settings).expect("opened");
        let in_doubt = logs.load_logs(&|_| LogConfig::default(), written_ms);
        assert!(in_doubt.is_empty());
        for partition in [0, 1] {
            let log = logs
                .get(&TopicPartition::new("ledger", partition))
                .expect("a log");
            let producers = log.active_producers().into_iter();
            let producers = producers.map(|it| {
                (
                    it.producer_id,
                    it.producer_epoch,
                    it.last_sequence,
                    it.current_txn_start_offset,
                )
            });
            assert_eq!(
                Vec::from_iter(producers),
                [(1000, 0, 99, None)],
                "{archive}"
            );
        }
    }
}
