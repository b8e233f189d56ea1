//! Access can be taken away however full the metadata is.

use super::changes::{ALLOW, DENY, acls, delete_all_acls, group_settings, quotas, users};
use super::*;

const POLICY_VIOLATION: i16 = 44;

#[test]
#[cfg_attr(debug_assertions, ignore = "needs --release")]
fn a_full_cluster_refuses_no_revocation() {
    let _turn = take_turn();
    let node = Metered::embedded(&[("metadata.state.max.bytes", "800000")]);
    let client = &mut node.connect();
    assert_eq!(users(client, &["a", "b", "c"], &[]), [0; 3]);
    assert_eq!(quotas(client, [("a", Some(9.0)), ("b", Some(9.0))]), [0; 2]);
    assert_eq!(group_settings(client, &["a"], Some("50000")), [0]);
    let mut fill = |permission| {
        let names = (0..).map(|number| number.to_string());
        names
            .take_while(|name| acls(client, &[name], permission) == [0])
            .count()
    };
    let (allowed, denied) = (fill(ALLOW), fill(DENY));
    assert!(denied > 100, "{denied}");

    assert_eq!(users(client, &["a"], &[]), [0]);
    assert_eq!(group_settings(client, &["a"], Some("45000")), [0]);
    let rates = [("a", Some(1.0)), ("b", None), ("new", Some(1.0))];
    assert_eq!(quotas(client, rates), [0, 0, POLICY_VIOLATION]);
    assert_eq!(users(client, &[], &["a"]), [0]);
    assert_eq!(
        users(client, &["c", "new"], &["b"]),
        [0, 0, POLICY_VIOLATION]
    );
    assert_eq!(delete_all_acls(client), allowed + denied);
    let image = node.broker().image();
    assert_eq!(Vec::from_iter(image.scram_credentials().users()), ["c"]);
    assert_eq!(image.client_quotas().iter().count(), 1);
}
