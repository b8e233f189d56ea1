//! The console's dialogs, searches and lists, with what people really type. `forms.js` drives them.

use compat_tests::broker::{Broker, BrokerOptions};
use compat_tests::highwater;
use compat_tests::node::BrokerKind;
use compat_tests::process::free_port;

use crate::support::node;

fn drive(scenario: &str) {
    let http = format!("127.0.0.1:{}", free_port().unwrap());
    let options = BrokerOptions::new()
        .set("http.listeners", &http)
        .set("http.console.access", "write");
    let broker = Broker::start(BrokerKind::Highwater, options).unwrap();
    let (url, binary) = (format!("http://{http}/"), highwater::binary().unwrap());
    let bootstrap = broker.address().to_string();
    node(
        "forms.js",
        &[scenario, &url, binary.to_str().unwrap(), &bootstrap],
    )
    .unwrap();
}

#[test]
fn a_dead_letter_goes_back_to_where_it_came_from() {
    drive("deadLetters");
}

#[test]
fn a_group_shows_its_lag_first_and_a_reset_says_what_it_makes_of_a_position() {
    drive("groups");
}

#[test]
fn searches_exports_and_filters_go_by_what_is_typed() {
    drive("searches");
}

#[test]
fn a_dialog_keeps_what_is_typed_and_admits_a_lost_answer() {
    drive("dialogs");
}
