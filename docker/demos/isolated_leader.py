"""A leader that is cut off goes on writing for a moment; healed, it takes the others' history, without a new write."""

from cluster import *

TOPIC = "demo.isolated-leader"


def records_on(broker):
    """The records in the log of one broker, committed or not."""
    printed = nodes.dump_log(broker, f"{TOPIC}-0/00000000000000000000.log")
    records = [line.split("payload: ")[1] for line in printed.splitlines() if "payload: " in line]
    say(f"  the log of broker {broker} holds {records}")
    return records


def main():
    admin = new_topic(TOPIC, min_insync_replicas=2)
    first = show(TOPIC)
    leader, successor = first["leader"], first["replicas"][1]
    only = {"bootstrap.servers": BROKERS[leader]}
    others = {"bootstrap.servers": ",".join(address for broker, address in BROKERS.items() if broker != leader)}
    send(TOPIC, "shared")

    say("1. The leader is isolated from all other nodes. It does not notice until its session times out.")
    with nodes.isolated(leader):
        dirty = send(TOPIC, "dirty", acks=1, **only)
        check(dirty == 1, "acks=1: the isolated leader acknowledges a record at offset 1 that no follower has")
        held = records_on(leader)
        check(held == ["shared", "dirty"], "the record is in the isolated leader's log")

        say("2. The controller elects a new leader, which writes a different record at the same offset.")
        second = until(lambda: (lambda now: now if now["leader"] not in (-1, leader) else None)(
            partition(TOPIC, ask=successor)), "another leader")
        clean = send(TOPIC, "clean", **others)
        check(clean == 1, f"broker {second['leader']} leads in leader epoch {second['epoch']} and writes offset 1")
        believed = partition(TOPIC, ask=leader)
        say(f"  the isolated broker believes: leader {believed['leader']}, leader epoch {believed['epoch']}")
        until(lambda: wire.produce(BROKERS[leader], TOPIC, "late", acks=1)[0] == "NOT_LEADER_OR_FOLLOWER",
              "the isolated leader's session has expired")
        say("  -> the old leader's session has expired, so it rejects even acks=1 writes: NOT_LEADER_OR_FOLLOWER")
        say("3. The network is healed. Nothing is written.")
    until(lambda: leader in partition(TOPIC, ask=successor)["isr"], "the old leader is in sync again")
    until(lambda: partition(TOPIC, ask=leader)["leader"] == second["leader"], "the old leader knows the new one")
    show(TOPIC)
    check(records_on(leader) == ["shared", "clean"], "what only the isolated leader had is gone")
    check(elect(admin, TOPIC) == "NONE" and until(lambda: partition(TOPIC)["leader"] == leader, "leader restored"),
          "the old leader can be elected again")
    check(read_all(TOPIC) == [(0, "shared"), (1, "clean")], "the old leader serves the same records as the others")


main()
