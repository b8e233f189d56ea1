//! The workloads in which an application uses three brokers.

use crate::broker::Setup::{FreshCluster, SharedCluster, SlowDiskCluster};
use crate::goal::Base::{Figure, Kafka};
use crate::goal::{at_least, at_most};
use crate::load::application::Library::{self, Java, Librdkafka};
use crate::workload::{RateSearch, Workload, with};
use crate::workloads::application::{
    ApplicationLoad, CPU, HIGHEST_RATE, P99, half_rate, run, scrub, slow_disk,
};

const LIBRDKAFKA: ApplicationLoad = ApplicationLoad::of(Librdkafka);
const JAVA: ApplicationLoad = ApplicationLoad::of(Java);
const SYNCED: ApplicationLoad = ApplicationLoad {
    is_synced: true,
    ..JAVA
};

pub(super) fn all() -> Vec<Workload> {
    let with_partitions = |name, partitions| {
        let load = ApplicationLoad { partitions, ..JAVA };
        application(name, load, search_with(Java))
    };
    let ahead = |workload: Workload| {
        workload
            .goal(at_most(P99, 1.0, Kafka))
            .goal(at_most(CPU, 0.6, Kafka))
            .goal(at_least(HIGHEST_RATE, 1.0, Kafka))
    };
    let synced_search = RateSearch {
        load: "application-java-fsync",
        run: |bench, settings| half_rate(bench, settings, SYNCED),
    };
    vec![
        ahead(application(
            Librdkafka.workload(),
            LIBRDKAFKA,
            search_with(Librdkafka),
        )),
        ahead(application(Java.workload(), JAVA, search_with(Java))),
        ahead(with_partitions("application-java-6", 6)),
        ahead(with_partitions("application-java-1000", 1000)),
        application(synced_search.load, SYNCED, synced_search).goal(at_least(
            HIGHEST_RATE,
            4.0,
            Kafka,
        )),
        with(
            "application-slow-disk",
            SlowDiskCluster,
            slow_disk::run,
            JAVA,
        )
        .seconds(8.0),
        Workload {
            has_kafka: false,
            ..with("application-scrub", FreshCluster, scrub::run, JAVA)
        }
        .seconds(10.0)
        .goal(at_most(P99, 1.1, Figure(scrub::P99_WITHOUT))),
    ]
}

fn search_with(library: Library) -> RateSearch {
    RateSearch {
        load: library.workload(),
        run: match library {
            Librdkafka => |bench, settings| half_rate(bench, settings, LIBRDKAFKA),
            Java => |bench, settings| half_rate(bench, settings, JAVA),
        },
    }
}

fn application(name: &'static str, load: ApplicationLoad, search: RateSearch) -> Workload {
    Workload {
        rate_search: Some(search),
        ..with(name, SharedCluster, run, load)
    }
    .seconds(8.0)
}
