//! The pages in headless Chromium.

use std::time::Duration;

use compat_tests::process::eventually;
use compat_tests::raw::{Connection, TxnProducer, code};

use crate::support::{Playground, drive, node};

#[test]
fn the_console_shows_brokers_partitions_and_transactions_live() {
    let playground = Playground::start();
    let mut broker = Connection::open(([127, 0, 0, 1], playground.port + 1).into()).unwrap();
    TxnProducer::start(&mut TxnProducer::coordinator(&mut broker, "idle"), "idle");
    let id = "<b>orders</b>";
    let mut coordinator = TxnProducer::coordinator(&mut broker, id);
    let begin = TxnProducer::start(&mut coordinator, id).add_offsets("readers");
    eventually(Duration::from_secs(60), "an open transaction", || {
        (coordinator.call(3, &begin).unwrap().error_code == code::NONE).then_some(())
    });
    drive("console", &playground).unwrap();
}

#[test]
fn a_killed_leader_is_replaced_and_a_small_isr_refuses() {
    drive("playground", &Playground::start()).unwrap();
}

/// `record.js` says how to renew the README's picture with this test.
#[test]
fn the_recording_shows_a_failover_that_loses_no_record() {
    let playground = Playground::start();
    node("record.js", &[&playground.url]).unwrap();
}

#[test]
fn every_guided_script_comes_to_its_end() {
    drive("lessons", &Playground::start()).unwrap();
}
