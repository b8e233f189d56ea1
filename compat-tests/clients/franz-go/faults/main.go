// The clients of a run of transactions under faults; src/faults/transactions/history.rs explains what they print.
//
//	produce|produce-v1|copy|read NUMBER TRANSACTIONAL_ID TIMEOUT_MS PARTITIONS BROKER=PROXY...
//
// Each ends when its input is closed, after the transaction that it is in.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

const (
	lists, copies      = "lists", "copies"
	findCoordinatorKey = 10
	backoff            = 100 * time.Millisecond
)

var (
	ctx           = context.Background()
	running, stop = context.WithCancel(ctx)
	self          = must(strconv.ParseInt(os.Args[2], 10, 64))
	timeout       = must(time.ParseDuration(os.Args[4] + "ms"))
	partitions    = must(strconv.Atoi(os.Args[5]))
	lastUnique    = self << 32
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func unique() int64 {
	lastUnique++
	return lastUnique
}

// One short write, so that the lines of all clients can share a pipe.
func say(event, format string, values ...any) {
	must(fmt.Printf("{%q: "+format+"}\n", append([]any{event}, values...)...))
}

func options(more ...kgo.Opt) []kgo.Opt {
	proxies := map[string]string{}
	var brokers []string
	for _, pair := range os.Args[6:] {
		broker, proxy, _ := strings.Cut(pair, "=")
		proxies[broker] = proxy
		brokers = append(brokers, broker)
	}
	dial := func(ctx context.Context, network, broker string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, proxies[broker])
	}
	return append(more,
		kgo.SeedBrokers(brokers...), kgo.Dialer(dial), kgo.MetadataMinAge(backoff), kgo.MetadataMaxAge(time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return backoff }), kgo.RequestTimeoutOverhead(time.Second),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)))
}

func transactional(more ...kgo.Opt) []kgo.Opt {
	return options(append(more,
		kgo.TransactionalID(os.Args[3]), kgo.TransactionTimeout(timeout), kgo.ProduceRequestTimeout(time.Second),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))...)
}

// Set when a request may still be on its way, or the coordinator may have moved.
type disturbance struct{ atomic.Bool }

func (d *disturbance) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, request kgo.BrokerE2E) {
	if request.Err() != nil || key == findCoordinatorKey {
		d.Store(true)
	}
}

func produce(isVersion1 bool) error {
	var disturbed disturbance
	settings := transactional()
	if isVersion1 {
		settings = append(settings, kgo.MaxVersions(kversion.V3_8_0()), kgo.WithHooks(&disturbed))
	}
	client := must(kgo.NewClient(settings...))
	defer client.Close()
	if _, _, err := client.ProducerID(ctx); err != nil {
		return err
	}
	disturbed.Store(false)
	for isFirst := true; running.Err() == nil; isFirst = false {
		transaction := unique()
		if err := write(client, transaction); err != nil {
			return err
		}
		isCommit := rand.Intn(4) > 0
		if isCommit {
			say("Commit", "%d", transaction)
		}
		if err := client.EndTransaction(ctx, kgo.TransactionEndTry(isCommit)); err != nil {
			return err
		}
		// Version 1 cannot tell two transactions of an epoch apart. In Kafka too, a deposed coordinator may answer for
		// the previous one, and a late request may hit the next.
		if isCommit && (isFirst || !disturbed.Load()) {
			say("Committed", "%d", transaction)
		}
		if disturbed.Load() {
			break
		}
	}
	return nil
}

func write(client *kgo.Client, transaction int64) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	id, epoch, err := client.ProducerID(ctx)
	if err != nil {
		return err
	}
	say("Begin", "[%d, %d, %d]", transaction, id, epoch)
	for range 2 {
		var records []*kgo.Record
		for range 1 + rand.Intn(3) {
			record := &kgo.Record{Topic: lists, Partition: int32(rand.Intn(partitions)), Value: fmt.Append(nil, unique())}
			say("Send", "[%d, %s, %d]", transaction, record.Value, record.Partition)
			records = append(records, record)
		}
		results := client.ProduceSync(ctx, records...)
		for _, result := range results {
			if result.Err == nil {
				say("Acknowledged", "[%s, %d]", result.Record.Value, result.Record.Offset)
			}
		}
		if err := results.FirstErr(); err != nil {
			return err
		}
		linger()
	}
	return nil
}

// Most of the time is spent inside transactions, where faults are to strike.
func linger() {
	time.Sleep(time.Duration(rand.Intn(100)) * time.Millisecond)
}

// Consume, transform, produce. Only the offsets in its transactions tell a successor where to go on.
func copyValues() error {
	session := must(kgo.NewGroupTransactSession(transactional(
		kgo.ConsumeTopics(lists), kgo.ConsumerGroup(copies), kgo.InstanceID(copies), kgo.Balancers(kgo.RangeBalancer()),
		kgo.RebalanceTimeout(timeout), kgo.HeartbeatInterval(500*time.Millisecond))...))
	defer session.Close()
	for {
		fetches := session.PollFetches(running)
		if running.Err() != nil {
			return nil
		}
		if err := fetches.Err(); err != nil {
			return err
		}
		if err := session.Begin(); err != nil {
			return err
		}
		var records []*kgo.Record
		for _, read := range fetches.Records() {
			records = append(records, &kgo.Record{Topic: copies, Partition: int32(rand.Intn(partitions)), Value: read.Value})
		}
		if err := session.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		linger()
		if _, err := session.End(ctx, rand.Intn(8) > 0); err != nil {
			return err
		}
	}
}

func read() error {
	client := must(kgo.NewClient(options(kgo.ConsumeTopics(lists, copies), kgo.KeepControlRecords())...))
	defer client.Close()
	for running.Err() == nil {
		fetches := client.PollFetches(running)
		fetches.EachError(func(topic string, partition int32, err error) { log.Print(topic, partition, err) })
		for _, record := range fetches.Records() {
			value := string(record.Value)
			if record.Attrs.IsControl() {
				value = "null"
			}
			say("Read", "[%d, [%q, %d], %d, %s]", self, record.Topic, record.Partition, record.Offset, value)
		}
	}
	return nil
}

func main() {
	go func() {
		must(io.Copy(io.Discard, os.Stdin))
		stop()
	}()
	work := map[string]func() error{
		"produce":    func() error { return produce(false) },
		"produce-v1": func() error { return produce(true) },
		"copy":       copyValues,
		"read":       read,
	}[os.Args[1]]
	// After an error the outcome is unknown, and a new client takes over.
	for running.Err() == nil {
		if err := work(); err != nil {
			log.Print(err)
			time.Sleep(backoff)
		}
	}
}
