//! Reports that were cut at one of their limits.

use highwater_diagnosis::Report;
use highwater_diagnosis::outages::Outages;

use super::traffic::World;
use crate::{Scope, examine, is_thorough};

#[test]
fn a_report_that_was_cut_is_not_thorough_and_has_no_finding() {
    let mut world = World::committed(Some(50), 1000);
    world.log.ends = Some(Vec::new());
    let report = |world: &World| Report {
        outages: Some(Outages::default()),
        ..world.report()
    };
    assert!(is_thorough(&[report(&world)]));

    let (mut lacks_member, mut lacks_log) = (report(&world), report(&world));
    lacks_member.groups.groups[0].members += 1;
    lacks_log.traffic.as_mut().unwrap().logs.clear();
    world.details.members[0].partitions += 1;
    for reports in [[lacks_member], [lacks_log], [report(&world)]] {
        assert!(!is_thorough(&reports), "{reports:?}");
        let findings = examine(&reports, &Scope::default()).findings;
        assert!(findings.is_empty(), "{findings:?}");
    }
}
