"""acks=all that fails after the append: an error that does not say that nothing was written."""

from cluster import *

TOPIC = "demo.after-append"


def main():
    new_topic(TOPIC, min_insync_replicas=2)
    first = show(TOPIC)
    followers = [broker for broker in first["replicas"] if broker != first["leader"]]
    say("1. The followers are frozen: they are in the ISR still, but fetch nothing.")
    with nodes.frozen(followers):
        say("2. The leader appends an acks=all record and waits. Meanwhile the followers are removed from the ISR.")
        answer = send(TOPIC, "in doubt", request_timeout_ms=15_000, bootstrap_servers=BROKERS[first["leader"]])
        say(f"  answer: {answer}")
        shrunk = show(TOPIC)
        before = read_all(TOPIC)
    check(answer in ("REQUEST_TIMED_OUT", "NOT_ENOUGH_REPLICAS_AFTER_APPEND"),
          "the producer cannot tell whether the record was written")
    check(shrunk["isr"] == [first["leader"]] and before == [],
          "with fewer in-sync replicas than min.insync.replicas nothing more is committed, so consumers see nothing")
    say("3. The followers are unfrozen.")
    until(lambda: len(partition(TOPIC)["isr"]) == 3, "three in-sync replicas")
    show(TOPIC)
    after = until(lambda: read_all(TOPIC), "the record is committed")
    check([value for _, value in after] == ["in doubt"],
          "it was written: whoever sends again without idempotence has it twice. "
          "The record was committed despite the error, so a retry would create a duplicate")


main()
