// Members of groups, a goroutine each; see "Programs of many members" in ../../README.md.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var ctx = context.Background()

type member struct {
	name      string
	settings  map[string]string
	running   context.Context
	leave     context.CancelFunc
	isStalled atomic.Bool
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

// One write, so that the lines of all programs can share a pipe.
func (m *member) say(words ...any) {
	must(fmt.Println(append([]any{m.name}, words...)...))
}

func (m *member) report(event string) func(context.Context, *kgo.Client, map[string][]int32) {
	return func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
		for topic, partitions := range topics {
			for _, partition := range partitions {
				m.say(event, topic, partition)
			}
		}
	}
}

func (m *member) options(more ...kgo.Opt) []kgo.Opt {
	options := append(more,
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ClientID(m.name), kgo.ConsumerGroup(m.settings["group"]),
		kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.MetadataMinAge(250*time.Millisecond), kgo.OnPartitionsAssigned(m.report("assigned")),
		kgo.OnPartitionsRevoked(m.report("released")), kgo.OnPartitionsLost(m.report("released")),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, func() string { return m.name + " " })))
	classic := kgo.HeartbeatInterval(500 * time.Millisecond)
	options = append(options, map[string][]kgo.Opt{
		"consumer":    {kgo.ServerSideBalancer()},
		"eager":       {classic, kgo.Balancers(kgo.RangeBalancer())},
		"cooperative": {classic, kgo.Balancers(kgo.CooperativeStickyBalancer())},
	}[m.settings["protocol"]]...)
	for key, value := range m.settings {
		switch key {
		case "topic":
			options = append(options, kgo.ConsumeTopics(value))
		case "pattern":
			options = append(options, kgo.ConsumeTopics("^"+value), kgo.ConsumeRegex())
		case "instance":
			options = append(options, kgo.InstanceID(value))
		case "max-poll-ms":
			options = append(options, kgo.RebalanceTimeout(must(time.ParseDuration(value+"ms"))))
		case "request-timeout-ms":
			options = append(options, kgo.RequestTimeoutOverhead(must(time.ParseDuration(value+"ms"))))
		}
	}
	return options
}

func (m *member) records(fetches kgo.Fetches) []*kgo.Record {
	fetches.EachError(func(topic string, partition int32, err error) { log.Println(m.name, topic, partition, err) })
	return fetches.Records()
}

func (m *member) sayCommitted(records []*kgo.Record) {
	for _, record := range records {
		m.say("committed", record.Topic, record.Partition, record.Offset+1)
	}
}

func (m *member) read() error {
	client := must(kgo.NewClient(m.options(kgo.BlockRebalanceOnPoll())...))
	defer client.Close()
	for m.running.Err() == nil {
		records := m.records(client.PollFetches(m.running))
		for _, record := range records {
			m.say("read", record.Topic, record.Partition, record.Offset, string(record.Value))
		}
		if err := client.CommitRecords(ctx, records...); err != nil {
			log.Println(m.name, "could not commit:", err)
		} else {
			m.sayCommitted(records)
		}
		for m.isStalled.Load() {
			time.Sleep(50 * time.Millisecond)
		}
		client.AllowRebalance()
	}
	return nil
}

func (m *member) copyTo(topic string) error {
	session := must(kgo.NewGroupTransactSession(m.options(kgo.TransactionalID(m.settings["transactional-id"]))...))
	defer session.Close()
	// Aborts what a predecessor has left open, before its offsets are waited for.
	if _, _, err := session.Client().ProducerID(ctx); err != nil {
		return err
	}
	for m.running.Err() == nil {
		records := m.records(session.PollFetches(m.running))
		if len(records) == 0 {
			continue
		}
		if err := session.Begin(); err != nil {
			return err
		}
		var copies []*kgo.Record
		for _, record := range records {
			copies = append(copies, &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, "%d:%d", record.Partition, record.Offset)})
		}
		if err := session.ProduceSync(ctx, copies...).FirstErr(); err != nil {
			return err
		}
		isCommitted, err := session.End(ctx, kgo.TryCommit)
		if err != nil {
			return err
		}
		if isCommitted {
			m.sayCommitted(records)
		}
	}
	return nil
}

func (m *member) run() {
	work := m.read
	if topic, isCopier := m.settings["copy-to"]; isCopier {
		work = func() error { return m.copyTo(topic) }
	}
	if err := work(); err != nil {
		m.say("failed", err)
	} else {
		m.say("left")
	}
}

func main() {
	members := map[string]*member{}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Fields(input.Text())
		switch step, name := words[0], words[1]; step {
		case "join":
			m := &member{name: name, settings: map[string]string{}}
			for _, pair := range words[2:] {
				key, value, _ := strings.Cut(pair, "=")
				m.settings[key] = value
			}
			m.running, m.leave = context.WithCancel(ctx)
			members[name] = m
			go m.run()
		case "leave":
			members[name].leave()
		case "stall", "resume":
			members[name].isStalled.Store(step == "stall")
		default:
			log.Panic("no such step: ", step)
		}
	}
}
