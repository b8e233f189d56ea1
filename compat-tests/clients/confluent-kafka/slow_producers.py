"""For the benchmark: many producers with default settings that each send records at a steady rate.

    slow_producers.py SERVERS TOPIC PAYLOAD_FILE PRODUCERS RECORDS_PER_SECOND_OF_EACH RECORDS_IN_ALL
"""

import sys
import time
from pathlib import Path

from confluent_kafka import Producer


def main() -> None:
    servers, topic, payload_file = sys.argv[1:4]
    count, rate, records = map(int, sys.argv[4:])
    payloads = Path(payload_file).read_bytes().splitlines()
    producers = [Producer({"bootstrap.servers": servers}) for _ in range(count)]
    for producer in producers:
        producer.list_topics(topic, timeout=60)

    began = time.monotonic()
    for sent in range(records):
        early = began + sent / (count * rate) - time.monotonic()
        if early > 0:
            time.sleep(early)
        producers[sent % count].produce(topic, payloads[sent % len(payloads)])
    unanswered = sum(producer.flush(60) for producer in producers)
    if unanswered:
        sys.exit(f"{unanswered} records were not acknowledged")
    print(records / (time.monotonic() - began))


if __name__ == "__main__":
    main()
