//! When a replica has stored evidence that it syncs what `acks=all` asks for.

use highwater_storage::LogConfig;
use test_clock::until;

use super::*;
use crate::state::follower::FetchPosition;

fn switch_syncs(fixture: &Fixture, is_on: bool) {
    fixture.partition.set_topic_settings(LogConfig {
        highwater_flush_acks_all: is_on,
        ..LogConfig::default()
    });
}

fn has_evidence(fixture: &Fixture) -> bool {
    fixture.partition.log().has_evidence()
}

async fn synced_under(leader: BrokerId) -> Fixture {
    let fixture = Fixture::new(1);
    switch_syncs(&fixture, true);
    fixture.become_as(leadership(Some(leader), 1, 1, ALL));
    until("the evidence is stored", || has_evidence(&fixture)).await;
    fixture
}

fn copy(fixture: &Fixture, covers_acks_all: bool) {
    let sent = FetchPosition {
        fetch_offset: fixture.log_end_offset(),
        leader_epoch: LeaderEpoch(1),
        last_fetched_epoch: None,
    };
    let mut answer = answer_with(batch(sent.fetch_offset, 1, 1), 0, 0);
    answer.covers_acks_all = covers_acks_all;
    copy_to(&fixture.partition, sent, answer).unwrap();
}

#[tokio::test]
async fn a_leader_loses_it_with_its_first_unsynced_write_and_tells_its_followers() {
    let fixture = synced_under(B1).await;
    switch_syncs(&fixture, false);
    fixture.append(1, Acks::Leader).unwrap();
    assert!(has_evidence(&fixture) && fixture.fetch(B2, 0).covers_acks_all);
    fixture.append(1, Acks::All).unwrap();
    assert!(!has_evidence(&fixture) && !fixture.fetch(B2, 0).covers_acks_all);

    switch_syncs(&fixture, true);
    let read = fixture.fetch(B2, 0);
    assert_eq!((read.covers_acks_all, read.flush_offset), (true, Some(2)));
    until("the evidence is back", || has_evidence(&fixture)).await;
    assert_eq!(fixture.partition.log().synced_offset(), 2);
}

#[tokio::test]
async fn a_follower_needs_its_own_syncs_and_a_leader_that_asks_for_them() {
    let fixture = synced_under(B2).await;
    copy(&fixture, true);
    assert!(has_evidence(&fixture));
    copy(&fixture, false);
    assert!(!has_evidence(&fixture));
    copy(&fixture, true);
    fixture.partition.flush_soon();
    until("the evidence is back", || has_evidence(&fixture)).await;
    assert_eq!(fixture.partition.log().synced_offset(), 3);
    switch_syncs(&fixture, false);
    copy(&fixture, true);
    assert!(!has_evidence(&fixture));
}

#[tokio::test]
async fn a_start_without_syncs_keeps_it_until_the_partition_has_a_leader() {
    let fixture = synced_under(B2).await;
    switch_syncs(&fixture, false);
    fixture.become_as(leadership(None, 2, 2, &[]));
    assert!(has_evidence(&fixture));
    fixture.become_as(leadership(Some(B2), 3, 3, &[B2]));
    assert!(!has_evidence(&fixture));
}

#[tokio::test]
async fn a_new_log_gets_none_outside_the_isr() {
    let fixture = Fixture::new(1);
    switch_syncs(&fixture, true);
    fixture.become_as(leadership(Some(B2), 1, 1, &[B2]));
    assert!(!fixture.partition.log().is_evidence_due() && !has_evidence(&fixture));
}
