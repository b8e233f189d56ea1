//! The page on production, on machines with systemd in namespaces. `production/hosts.py` has the steps.

use std::process::Command;

use compat_tests::cache::{client_sources, run, workspace_root};
use compat_tests::{clients, highwater};

#[test]
fn the_page_on_production_can_be_followed_on_machines_as_debian_sets_them_up() {
    if !rustix::process::geteuid().is_root() && compat_tests::may_skip() {
        return compat_tests::report_skipped("only root can start a machine in namespaces");
    }
    let python = clients::python("confluent-kafka", &client_sources("confluent-kafka")).unwrap();
    let mut command = Command::new("unshare");
    command.args(["--net", "--pid", "--fork", "--kill-child", "--mount-proc"]);
    command.arg(python).arg("-B");
    command.arg(workspace_root().join("compat-tests/production/hosts.py"));
    command.arg(highwater::binary().unwrap());
    let printed = run(&mut command).unwrap_or_else(|error| panic!("{error:#}"));
    assert!(printed.ends_with("shrink\n"), "{printed}");
}
