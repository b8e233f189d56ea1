package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

var acknowledgements = map[string]kgo.AckStatus{
	"accept": kgo.AckAccept, "release": kgo.AckRelease, "reject": kgo.AckReject, "renew": kgo.AckRenew,
}

func shareAs(member int, running context.Context, isExplicit bool, options []kgo.Opt) {
	client, err := kgo.NewClient(options...)
	check(err)
	defer client.Close()
	for {
		fetches := client.PollFetches(running)
		if running.Err() != nil {
			return
		}
		check(fetches.Err())
		for _, record := range fetches.Records() {
			count := record.DeliveryCount()
			fmt.Println("delivered", member, record.Partition, record.Offset, count, fetches.NumRecords())
			if isExplicit {
				status := acknowledgements[strings.Split(string(record.Value), ",")[count-1]]
				record.Ack(status)
				if status == kgo.AckRenew {
					check(client.FlushAcks(ctx))
					record.Ack(kgo.AckAccept)
				}
			}
		}
	}
}

func share(bootstrap, topic string, args []string) {
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.ConsumeTopics(topic), kgo.ShareGroup(args[0]),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			for _, result := range results {
				check(result.Err)
			}
		}),
	}
	if len(args) > 3 {
		options = append(options, kgo.ShareMaxRecords(int32(number(args[3]))), kgo.ShareMaxRecordsStrict())
	}
	running, end := context.WithCancel(ctx)
	var members sync.WaitGroup
	for member := range number(args[1]) {
		members.Go(func() { shareAs(member, running, args[2] == "explicit", options) })
	}
	_, err := io.ReadAll(os.Stdin)
	check(err)
	end()
	members.Wait()
}
