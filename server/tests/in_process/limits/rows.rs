//! The tests of each row in the tables of limits.

use std::fs;
use std::path::Path;

const PAGES: [&str; 3] = [
    "docs/limits.md",
    "server/tests/in_process/limits/README.md",
    "storage/host/src/memory/README.md",
];

/// The first words of a row, without backticks and brackets, and below them its tests as `path::function`. A test shows
/// that abuse is `refused`, that an honest client is `served`, or `both`.
const TESTS: &str = "\
60 %
    both    server/test-crates/memory/tests/memory/honest.rs::a_flood_of_groups_stops_no_known_one_and_its_memory_comes_back
    both    compat-tests/tests/cluster/memory/mod.rs::operators_are_warned_of_a_takeover_and_after_it_idle_groups_get_members
68 %
    both    storage/host/src/memory/tests.rs::the_measured_figure_decides_whatever_the_count_says
    both    server/node/records/src/fetch_session/cache.rs::a_node_that_is_short_of_memory_opens_sessions_only_for_followers
    both    server/node/web/src/broker_pages.rs::a_node_that_is_short_of_memory_holds_one_scrape_at_a_time
72 %
    both    storage/host/src/memory/tests.rs::the_kind_that_fills_the_memory_is_refused_before_the_others_and_they_before_its_members
    both    compat-tests/tests/cluster/memory/full.rs::after_a_flood_of_groups_every_other_kind_gets_its_share
76 %
    both    compat-tests/tests/cluster/memory/full.rs::beside_the_most_partitions_every_other_kind_gets_its_share
    both    server/coordinators/coordinator/src/budget.rs::members_return_to_a_shard_that_was_loaded_above_the_marks
80 %
    both    server/tests/in_process/limits/memory.rs::a_full_broker_takes_a_rebalance_that_adds_nothing_and_a_shorter_retention
    both    storage/host/src/memory/tests.rs::the_measured_figure_decides_whatever_the_count_says
    both    storage/host/src/memory/tests.rs::only_members_that_return_may_take_the_room_of_a_takeover
queued.max.request.bytes
    refused server/tests/in_process/network/limits.rs::a_large_request_waits_for_memory_and_small_ones_do_not
    refused server/tests/in_process/network/memory.rs::a_client_that_only_trickles_loses_its_memory_to_one_that_waits
    served  server/tests/in_process/network/memory.rs::slow_senders_wait_for_each_other_and_all_finish
queued.max.waiting.bytes
    refused server/tests/in_process/limits/fetches.rs::above_the_budget_a_waiting_fetch_is_answered_early_and_a_small_one_waits
    refused server/tests/in_process/network/memory.rs::above_the_budget_heavy_requests_wait_unhandled_and_light_ones_do_not
    served  server/tests/in_process/limits/fetches.rs::within_the_budget_fetches_wait_for_their_records
    served  server/tests/in_process/limits/groups.rs::the_members_of_a_classic_group_all_join_however_small_the_budget_of_waiting_requests
queued.max.response.bytes
    refused server/tests/in_process/network/memory.rs::responses_that_nobody_reads_are_bounded_over_all_connections
    served  server/tests/in_process/network/memory.rs::slow_readers_of_large_responses_wait_for_each_other_and_all_finish
fetch.sessions.max.bytes
    both    server/tests/in_process/limits/fetches.rs::a_fetch_has_a_session_within_their_budget_and_is_served_without_one_above_it
share.sessions.max.bytes
    both    server/tests/in_process/limits/share.rs::share_sessions_may_fill_their_budget_and_a_small_one_is_served_beyond_it
    both    server/tests/in_process/limits/share.rs::share_partitions_beyond_the_budget_are_refused_and_the_others_deliver
    both    server/tests/in_process/limits/share.rs::a_dead_letter_has_a_copy_of_its_record_only_if_that_fits_its_topic
coordinator.state.max.bytes
    both    server/test-crates/memory/tests/memory/honest.rs::a_flood_of_groups_stops_no_known_one_and_its_memory_comes_back
    both    server/test-crates/memory/tests/memory/honest.rs::classic_groups_that_complete_together_stay_within_the_budget
producer.state.max.bytes
    both    server/test-crates/memory/tests/memory/honest.rs::a_flood_of_producers_stops_no_known_one_and_no_new_group
    both    server/test-crates/memory/tests/memory/honest.rs::a_flood_of_markers_is_written_and_stays_within_the_budget
metadata.state.max.bytes
    both    server/test-crates/memory/tests/memory/honest.rs::a_full_cluster_takes_small_changes_and_new_topics_once_one_is_deleted
    both    server/test-crates/memory/tests/memory/revocations.rs::a_full_cluster_refuses_no_revocation
http.max.response.bytes
    both    server/test-crates/memory/tests/memory/routes.rs::no_route_takes_a_broker_beyond_its_budgets
    both    server/node/web/src/budget.rs::a_large_response_waits_until_an_earlier_one_is_sent_and_a_small_one_does_not
max.connections, for
    both    server/tests/in_process/network/serving.rs::at_max_connections_a_client_waits_until_another_ends
    both    server/tests/in_process/network/limits.rs::a_listener_at_its_own_limit_accepts_again_when_a_connection_ends
    both    server/tests/in_process/network/memory.rs::among_many_connections_small_frames_count_too
    both    server/protocol/network/src/memory/mod.rs::requests_and_connections_get_less_as_state_fills_the_memory_unless_they_are_set
max.connections.before.login
    refused server/tests/in_process/network/limits.rs::connections_that_do_not_log_in_are_few_and_leave_the_others_alone
    served  server/tests/in_process/network/limits.rs::a_fleet_that_returns_at_once_logs_in_in_turn
connections that have not sent a request
    both    server/tests/in_process/limits/connections.rs::strangers_may_have_a_quarter_of_the_descriptors
max.connections.per.ip
    both    server/tests/in_process/network/serving.rs::connections_from_one_address_are_limited_and_counted_again_when_one_ends
max.connection.creation.rate
    both    server/protocol/network/src/connection_rates.rs::the_rate_of_all_pauses_every_listener_but_that_of_the_brokers
file descriptors
    both    server/tests/in_process/network/descriptors.rs::without_descriptors_clients_are_turned_away_and_served_again_when_there_are_some
connections.max.login.ms
    refused server/tests/in_process/network/limits.rs::a_login_that_is_not_finished_in_time_is_ended
    served  server/tests/in_process/network/limits.rs::each_step_of_a_login_has_its_own_time
    served  server/tests/in_process/network/limits.rs::the_time_that_the_broker_takes_does_not_count_against_a_login
connections.max.idle.ms
    both    server/tests/in_process/network/serving.rs::an_idle_connection_is_closed_also_when_a_request_is_parked_but_not_while_a_handler_runs
in-flight requests
    both    server/tests/in_process/network/serving.rs::requests_in_flight_are_bounded
    both    server/tests/in_process/network/serving.rs::a_client_that_does_not_read_is_not_read_from
rejected batches
    both    server/node/records/src/api/produce/retries.rs::connections_share_their_room_and_keep_the_newest_refusals
sasl.server.max.receive.size
    both    server/tests/in_process/limits/connections.rs::a_login_may_fill_the_largest_frame_and_no_more
    refused server/protocol/network/src/login/tests.rs::a_stranger_has_no_long_list_decoded
socket.request.max.bytes
    both    server/tests/in_process/network/serving.rs::the_largest_request_is_served_and_one_byte_more_is_not
estimated memory cost
    both    server/tests/in_process/limits/requests.rs::a_fetch_may_weigh_an_eighth_of_the_memory
    both    server/tests/in_process/limits/streams.rs::a_member_may_list_as_many_tasks_as_its_request_may_weigh
total number of array elements
    both    server/tests/in_process/limits/requests.rs::a_request_may_have_a_million_elements_and_strings_of_32_767_bytes
how often one response describes
    both    server/tests/in_process/broker/limits.rs::nothing_is_described_more_than_twice_in_one_response
memory for building list
    refused server/test-crates/memory/tests/memory/every_api.rs::no_response_about_a_full_broker_takes_it_beyond_its_memory
    served  server/tests/in_process/limits/groups.rs::offsets_that_do_not_fit_into_one_response_come_when_the_client_asks_again
recent events
    both    server/node/doctor/src/rules/tests.rs::a_flood_stays_within_the_bound_and_displaces_only_itself
invalid records
    both    server/tests/in_process/limits/requests.rs::a_response_lists_1000_invalid_records_of_a_batch_and_5000_in_all
fetch.max.bytes
    both    server/tests/in_process/limits/fetches.rs::a_response_has_up_to_fetch_max_bytes_and_the_rest_comes_with_the_next
max.incremental.fetch.session.cache.slots
    both    server/node/records/src/fetch_session/cache.rs::a_full_cache_answers_without_a_session
max.request.partition.size.limit
    both    server/tests/in_process/limits/requests.rs::partitions_beyond_the_size_of_a_page_come_with_the_next
partitions that one request creates
    both    replication/cluster/src/tests/create_topics.rs::more_than_10000_partitions_refuse_the_whole_request
    both    replication/cluster/src/tests/security_changes.rs::one_request_creates_or_deletes_a_bounded_number_of_acls
    served  server/tests/in_process/limits/streams.rs::changelogs_that_need_more_metadata_records_than_one_request_may_write_are_all_created
message.max.bytes
    both    storage/src/record_batch/validation_tests.rs::a_batch_may_be_as_large_as_the_limit_and_no_larger
    refused storage/src/record_batch/inflating_tests.rs::recompressing_stops_at_the_largest_batch
max.decompressed.message.bytes
    both    server/tests/in_process/limits/batches.rs::each_record_of_any_codec_may_inflate_to_max_decompressed_message_bytes
size of a batch after decompression
    both    server/tests/in_process/limits/batches.rs::in_the_topics_of_coordinators_a_batch_may_inflate_only_to_max_message_bytes
compression window
    both    storage/src/record_batch/inflating_tests.rs::a_window_may_be_as_large_as_max_message_bytes
    both    storage/src/record_batch/inflating_tests.rs::a_large_window_is_refused_only_if_the_payload_can_fill_it
decompressed size of a gzip member
    refused storage/src/record_batch/inflating_tests.rs::gzip_is_stopped_at_the_size_that_it_declares
    served  server/tests/in_process/limits/batches.rs::each_record_of_any_codec_may_inflate_to_max_decompressed_message_bytes
decompression.max.bytes
    refused storage/src/record_batch/codec/gate/tests.rs::a_decoder_waits_only_behind_its_own_lane
    served  server/tests/in_process/limits/batches.rs::more_expensive_batches_and_searches_than_may_run_at_once_are_all_served
threads for produced batches
    refused server/node/records/src/blocking_jobs.rs::a_job_waits_while_as_many_run_as_may
    served  server/tests/in_process/limits/batches.rs::more_expensive_batches_and_searches_than_may_run_at_once_are_all_served
threads for offset lookups
    refused server/node/records/src/blocking_jobs.rs::a_job_waits_while_as_many_run_as_may
    served  server/tests/in_process/limits/batches.rs::more_expensive_batches_and_searches_than_may_run_at_once_are_all_served
group.max.size
    both    server/coordinators/groups/src/state/tests/join.rs::a_full_group_takes_nobody_else
    both    server/tests/in_process/limits/groups.rs::a_full_consumer_group_takes_only_its_members
    both    server/coordinators/groups/src/state/tests/streams/membership.rs::a_full_group_takes_no_new_member
    both    server/coordinators/groups/src/runtime/tests/share/membership.rs::a_full_group_takes_only_its_members
offset.metadata.max.bytes
    both    server/coordinators/groups/src/state/tests/offsets.rs::metadata_is_measured_in_utf16_units
size of one offset commit
    both    server/tests/in_process/limits/groups.rs::a_commit_may_fill_one_batch
    both    server/tests/in_process/limits/groups.rs::a_classic_group_may_fill_one_batch_and_a_join_8_mib
    both    server/tests/in_process/limits/streams.rs::a_topology_may_be_as_large_as_its_batch_and_an_id_may_have_255_bytes
total size of all members' subscriptions
    both    server/tests/in_process/limits/groups.rs::a_classic_group_may_be_as_large_as_can_be_described
a subscription's regular expression
    both    server/protocol/wire/src/re2/tests.rs::size_and_depth_are_bounded
group.share.max.share.sessions
    both    server/tests/in_process/limits/share.rs::a_broker_has_up_to_max_share_sessions
share.partition.max.record.locks
    both    server/coordinators/coordinator/src/share/partition/tests.rs::final_records_behind_an_open_one_fill_the_window
    both    server/coordinators/coordinator/src/share/partition/tests.rs::a_batch_of_very_many_records_is_delivered_in_parts_whose_state_can_be_stored
tasks of a Streams group
    both    server/tests/in_process/limits/streams.rs::standbys_that_would_be_too_many_tasks_are_left_out
    both    server/tests/in_process/limits/streams.rs::the_tasks_of_a_group_follow_the_memory_and_a_setting_raises_them
size of the fields in a Streams
    both    server/tests/in_process/limits/streams.rs::what_a_member_sends_may_reach_each_of_its_limits
    both    server/tests/in_process/limits/streams.rs::a_topology_may_be_as_large_as_its_batch_and_an_id_may_have_255_bytes
commit and abort markers
    both    server/coordinators/coordinator/src/transactions/actions.rs::markers_keep_to_their_room_and_those_that_are_stuck_stop_no_other_transaction
    served  server/tests/in_process/limits/transactions.rs::a_transaction_with_more_markers_than_may_be_on_their_way_completes
requests that are queued
    refused server/coordinators/coordinator/src/transactions/state/tests/waiting.rs::waiting_is_bounded_in_time_and_number
    served  server/coordinators/coordinator/src/transactions/state/tests/waiting.rs::the_next_transaction_waits_for_the_markers_and_takes_one_batch
producer_byte_rate
    refused compat-tests/tests/security/quotas.rs::a_throttled_producer_is_answered_at_once_and_then_not_read
    served  server/security/src/quotas/rate.rs::a_client_that_waits_as_it_is_told_gets_its_limit
controller_mutation_rate
    both    server/tests/in_process/broker/limits.rs::topics_are_created_automatically_only_within_the_mutation_quota
    both    compat-tests/tests/security/quotas.rs::mutations_beyond_the_quota_are_refused_or_for_old_clients_throttled
connection_creation_rate
    both    server/protocol/network/src/connection_rates.rs::an_address_above_its_rate_is_refused_and_others_are_not
log.cleaner.dedupe.buffer.size
    refused storage/src/record_batch/compaction/offset_map.rs::a_full_map_is_within_its_bytes_even_while_a_table_grows
    both    storage/src/log_manager/tests/reconfiguring.rs::a_smaller_key_map_takes_more_passes
    served  storage/src/log/tests/compaction.rs::a_segment_with_more_keys_than_the_map_is_compacted_in_several_passes
size of a batch after compaction
    both    server/tests/in_process/limits/batches.rs::compaction_lets_a_batch_grow_to_16_mib
open segment and index files
    both    storage/src/log/tests/many_segments.rs::segments_share_few_descriptors_and_maps
    both    storage/src/log/tests/many_segments.rs::busy_logs_keep_to_their_descriptors_and_notice_a_failed_writeback
files with unsynced writes
    both    storage/src/log/tests/many_segments.rs::busy_logs_keep_to_their_descriptors_and_notice_a_failed_writeback
offsets of a partition
    both    storage/src/log/tests/large_offsets.rs::a_batch_for_which_no_offsets_are_left_is_refused
concurrent HTTP connections
    both    server/node/web/src/server/tests.rs::silent_clients_keep_nobody_waiting_and_the_oldest_gives_way
size of an HTTP request
    both    server/tests/in_process/limits/http.rs::a_head_may_have_16_kib_and_the_body_of_a_call_2_mib
    refused server/node/web/src/server/tests.rs::clients_that_send_nothing_are_dropped_and_make_room_for_others
lifetime of an HTTP connection
    refused server/tests/in_process/limits/http.rs::a_call_whose_body_never_comes_is_closed_at_the_end_of_its_lifetime
    served  server/node/web/src/server/tests.rs::a_stream_of_events_outlasts_other_requests
committed offsets for which
    both    compat-tests/tests/cluster/metrics/values.rs::series_are_bounded_whatever_clients_name
kinds of client software
    both    compat-tests/tests/cluster/metrics/values.rs::series_are_bounded_whatever_clients_name
open Cluster pages
    both    server/node/web/src/server/tests.rs::only_so_many_watch_and_a_place_is_free_when_one_goes
concurrent console requests
    refused server/tests/in_process/limits/http.rs::a_third_call_that_reads_records_waits_and_gives_up
    served  server/tests/in_process/limits/http.rs::two_calls_read_records_at_the_same_time
records that one console request reads
    refused server/tests/cli/console.rs::cursors_follow_retention_and_the_tail_never_falls_behind
    served  server/node/console/src/records/scan.rs::pages_have_every_record_once_and_in_order_in_both_directions
partitions that the console includes
    both    server/test-crates/memory/tests/memory/routes.rs::a_chart_may_have_20_000_partitions
";

fn read(path: &str) -> Option<String> {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)).ok()
}

/// The first cell of each row of limits. The table of loads has measurements.
fn rows(page: &str) -> Vec<String> {
    let lines = Vec::from_iter(page.lines());
    let first_cell = |line: &&str| {
        line.split('|')
            .nth(1)
            .unwrap()
            .trim()
            .replace(['`', '[', ']'], "")
    };
    let tables = lines.split(|line| !line.starts_with('|'));
    tables
        .filter(|table| table.first().is_some_and(|head| first_cell(head) != "load"))
        .flat_map(|table| table.iter().skip(2).map(first_cell))
        .collect()
}

/// The first words of each entry, with the side and the test of each of its lines.
fn entries(table: &str) -> Vec<(&str, Vec<(&str, &str)>)> {
    let mut entries = Vec::<(_, Vec<_>)>::new();
    for line in table.lines() {
        match line.strip_prefix("    ").and_then(|it| it.split_once(' ')) {
            Some((side, test)) => entries.last_mut().unwrap().1.push((side, test.trim())),
            None => entries.push((line, Vec::new())),
        }
    }
    entries
}

/// Whether the file has this function, with a test's attribute above it.
fn exists(test: &str) -> bool {
    let found = test.split_once("::").and_then(|(path, function)| {
        let source = read(path)?;
        let (before, _) = source.split_once(&format!("fn {function}("))?;
        let (_, attributes) = before.rsplit_once("\n\n")?;
        Some(attributes.contains("#[test]") || attributes.contains("#[tokio::test"))
    });
    found == Some(true)
}

fn faults(page: &str, table: &str) -> Vec<String> {
    let (rows, entries, mut faults) = (rows(page), entries(table), Vec::new());
    for row in &rows {
        let count = entries
            .iter()
            .filter(|(words, _)| row.starts_with(words))
            .count();
        faults.extend((count != 1).then(|| format!("{row}: {count} entries")));
    }
    for (words, tests) in &entries {
        let count = rows.iter().filter(|row| row.starts_with(words)).count();
        faults.extend((count != 1).then(|| format!("{words}: {count} rows")));
        for wanted in ["refused", "served"] {
            if !tests
                .iter()
                .any(|(side, _)| [wanted, "both"].contains(side))
            {
                faults.push(format!("{words}: no test of who is {wanted}"));
            }
        }
        for (_, test) in tests {
            if !exists(test) {
                faults.push(format!("{words}: there is no {test}"));
            }
        }
    }
    faults
}

#[test]
fn each_limit_has_a_test_of_both_sides() {
    let pages = PAGES.map(|page| read(page).unwrap());
    let faults = faults(&pages.join("\n"), TESTS);
    assert!(faults.is_empty(), "{faults:#?}");
}

#[test]
fn a_missing_entry_row_side_or_test_is_noticed() {
    let page = "| limit |\n|---|\n| `new` |\n| old one |\n";
    let table = "old\n    served server/tests/in_process/limits/rows.rs::faults\ngone\n    both server/tests/in_process/limits/rows.rs::each_limit_has_a_test_of_both_sides\n";
    let expected = [
        "new: 0 entries",
        "old: no test of who is refused",
        "old: there is no server/tests/in_process/limits/rows.rs::faults",
        "gone: 0 rows",
    ];
    assert_eq!(faults(page, table), expected);
}
