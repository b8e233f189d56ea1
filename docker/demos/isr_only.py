"""Only an in-sync replica is elected: one that lacks acknowledged records waits, even if it is the last one up."""

from cluster import *

TOPIC = "demo.isr-only"


def main():
    admin = new_topic(TOPIC, min_insync_replicas=1)
    first = show(TOPIC)
    leader, behind, other = first["replicas"]
    say("1. One follower stops, and misses a record that is acknowledged.")
    nodes.stop(behind)
    until(lambda: behind not in partition(TOPIC)["isr"], "the stopped follower leaves the ISR")
    offset = send(TOPIC, "missed by one")
    check(offset == 0, "acknowledged at offset 0")

    say("2. The other brokers stop too, and only the follower that missed the record restarts.")
    nodes.stop(other)
    until(lambda: partition(TOPIC)["isr"] == [leader], "the leader alone is in sync")
    nodes.kill(leader)
    nodes.start(behind)
    until(lambda: partition(TOPIC, ask=behind)["replicas"], "the restarted follower responds")
    until(lambda: partition(TOPIC, ask=behind)["leader"] == -1, "the partition has no leader")
    show(TOPIC)
    answer = elect(admin, TOPIC)
    check(answer in ("PREFERRED_LEADER_NOT_AVAILABLE", "ELIGIBLE_LEADERS_NOT_AVAILABLE"), f"an election is refused: {answer}")

    say("3. The last in-sync replica comes back.")
    nodes.start(leader)
    until(lambda: partition(TOPIC)["leader"] == leader, "the last in-sync replica leads")
    nodes.start(other)
    until(lambda: len(partition(TOPIC)["isr"]) == 3, "three in-sync replicas")
    show(TOPIC)
    check(read_all(TOPIC) == [(0, "missed by one")], "the acknowledged record is there")


main()
