//! `highwater schemas`.

use super::process::{printed, reserve_port, stderr};
use super::short_forms::Broker;

#[test]
fn files_are_registered_checked_read_and_deleted() {
    let (_reserved, address) = reserve_port();
    let broker = Broker::start(&format!("--schema-registry={}", address.port()));
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        std::fs::write(
            folder.path().join(name),
            format!("syntax = 'proto3'; {text}"),
        )
        .unwrap()
    };
    write("money.proto", "message Money { int64 cents = 1; }");
    write(
        "order.proto",
        "import 'money.proto'; message Order { Money total = 1; }",
    );
    let order = format!("{}/order.proto -s a/b~c", folder.path().display());
    let (check, register) = (
        format!("schemas check {order}"),
        format!("schemas register {order}"),
    );
    assert!(broker.run(&check).contains("there is no subject a/b c"));
    assert_eq!(broker.run("schemas list"), "");
    assert!(
        broker
            .run(&register)
            .contains("registered as version 1 of a/b c, with id 2")
    );
    assert!(
        broker
            .run(&register)
            .contains("is already version 1 of a/b c")
    );
    assert_eq!(broker.run("schemas list"), "a/b c\nmoney.proto\n");

    write(
        "money.proto",
        "message Money { int64 cents = 1; string currency = 2; }",
    );
    write(
        "order.proto",
        "import 'money.proto'; message Order { int32 total = 1; }",
    );
    broker.assert_fails(&check, "Backward check of version 1 of subject 'a/b c'");
    broker.assert_fails(&register, "nothing was registered");
    assert!(!broker.run("schemas get money.proto").contains("currency"));
    assert!(
        broker
            .run("schemas list a/b~c")
            .contains("money.proto version 1")
    );

    let text = broker.run("schemas get a/b~c 1");
    broker.assert_fails("schemas delete money.proto", "'a/b c' uses version 1");
    assert_eq!(
        broker.run("schemas delete a/b~c"),
        "Deleted version 1 of subject a/b c.\n"
    );
    assert_eq!(broker.run("schemas get --id 2"), text);
    broker.run("schemas delete a/b~c --permanent");
    broker.assert_fails("schemas get --id 2", "not found");
    broker.run("schemas delete money.proto 1 --permanent");
    assert_eq!(broker.run("schemas list"), "");
}

#[test]
fn a_registry_is_reached_with_tls_and_a_login_and_past_a_dead_url() {
    let [(_reserved, address), (_unused, dead)] = [reserve_port(), reserve_port()];
    let broker = Broker::start(&format!(
        "--tls --override schema.registry.listeners=https://{address} --override schema.registry.password=p@ss"
    ));
    let list = "schemas list -F data/client.properties";
    broker.assert_fails(list, "needs a login");
    broker.assert_fails(
        &format!("{list} -X basic.auth.user.info=registry:no"),
        "refused the login",
    );
    broker.run(&format!("{list} -X basic.auth.user.info=registry:p@ss"));
    let urls = format!("{dead},https://registry:p%40ss@{address}");
    broker.run(&format!("{list} -r {urls}"));
    let untrusted = printed(&format!("schemas list -r {urls}")).unwrap_err();
    assert!(
        untrusted.contains("certificate") && !untrusted.contains("p%40ss"),
        "{untrusted}"
    );
}

#[test]
fn a_cluster_without_a_registry_says_how_to_get_one() {
    Broker::start("").assert_fails("schemas list", "--schema-registry");
}

#[test]
fn a_file_is_bound_to_a_topic_and_then_checked_by_its_type() {
    let (_reserved, address) = reserve_port();
    let broker = Broker::start(&format!("--schema-registry={}", address.port()));
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().display();
    let write = |name: &str, kind: &str| {
        let text = format!("syntax = 'proto3'; message Pay {{ {kind} cents = 1; }}");
        std::fs::write(dir.path().join(name), text).unwrap();
    };
    write("a=b.proto", "int64");
    let check = format!("schemas check {folder}");
    assert!(stderr(&broker.try_with(&check, b"")).contains("Nothing was compared"));
    broker.run(&format!(
        "schemas register {folder} t={folder}/a=b.proto u-key={folder}/a=b.proto"
    ));
    assert_eq!(broker.run("schemas list"), "t-value\nu-key\n");
    assert_eq!(stderr(&broker.try_with(&check, b"")), "");

    write("a=b.proto", "string");
    broker.assert_fails(&check, "incompatible with u-key");
    broker.assert_fails(&check, "Incompatible schemas: 1 of 1.");
    broker.run(&format!("schemas check new={folder}/a=b.proto"));
    broker.assert_fails(&format!("schemas check t={folder}"), "single file");
    broker.assert_fails(
        &format!("schemas check t={folder}/a=b.proto -s x"),
        "bound to a topic",
    );
}
