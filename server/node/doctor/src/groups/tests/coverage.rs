//! Reports that were cut at one of their limits.

use super::traffic::World;
use crate::{Scope, examine, is_thorough};

#[test]
fn a_report_that_was_cut_is_not_thorough_and_has_no_finding() {
    let mut world = World::committed(Some(50), 1000);
    assert!(is_thorough(&[world.report()]));

    let (mut lacks_member, mut lacks_log) = (world.report(), world.report());
    lacks_member.groups.groups[0].members += 1;
    lacks_log.traffic.as_mut().unwrap().logs.clear();
    world.details.members[0].partitions += 1;
    for reports in [[lacks_member], [lacks_log], [world.report()]] {
        assert!(!is_thorough(&reports), "{reports:?}");
        let findings = examine(&reports, &Scope::default()).findings;
        assert!(findings.is_empty(), "{findings:?}");
    }
}
