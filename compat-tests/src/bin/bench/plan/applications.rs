//! The workloads in which an application uses three brokers.

use crate::broker::Setup::SharedCluster;
use crate::load::application::Library::{self, Java, Librdkafka};
use crate::workload::{RateSearch, Workload, with};
use crate::workloads::application::{half_rate, run};

pub(super) fn all() -> Vec<Workload> {
    Library::ALL.map(application).into()
}

fn application(library: Library) -> Workload {
    let search = RateSearch {
        load: library.workload(),
        run: match library {
            Librdkafka => |bench, settings| half_rate(bench, settings, Librdkafka),
            Java => |bench, settings| half_rate(bench, settings, Java),
        },
    };
    Workload {
        rate_search: Some(search),
        ..with(library.workload(), SharedCluster, run, library)
    }
    .seconds(8.0)
}
