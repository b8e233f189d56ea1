// Copies the topic "in" to "out" at least once, and exits if a record cannot be written.
//
// franz-go commits automatically, but only the records of earlier polls, and those have been written by then.
package main

import (
	"context"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumerGroup("relay"),
		kgo.ConsumeTopics("in"),
	)
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	for {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(topic string, partition int32, err error) {
			log.Printf("cannot read %s-%d: %v", topic, partition, err)
		})
		var copies []*kgo.Record
		fetches.EachRecord(func(record *kgo.Record) {
			copies = append(copies, &kgo.Record{Topic: "out", Key: record.Key, Value: record.Value})
		})
		if err := client.ProduceSync(ctx, copies...).FirstErr(); err != nil {
			log.Fatalf("cannot write: %v", err)
		}
	}
}
