package testcluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheSchemaRegistryAnswers(t *testing.T) {
	response, err := http.Get(Start(t, "--schema-registry").SchemaRegistryURL + "/subjects")
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatal(response, err)
	}
	response.Body.Close()
}

func TestRecordsSurviveALostResponseAndTheDeathOfTheLeader(t *testing.T) {
	cluster := Start(t, "--strict", "--brokers", "3", "--topic", "orders:1:3")
	call(t, cluster, "move_leader", `{"topic": "orders", "partition": 0, "broker": 2}`)
	ctx, client := connect(t, cluster, kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("billing"))
	produce := func(value string) {
		if err := client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}

	// The broker stores the record and does not answer, so the client sends it again.
	call(t, cluster, "disconnect_requests", `{"api": "Produce", "when": "after"}`)
	produce("first")
	if left := call(t, cluster, "state", "")["request_faults"].([]any); len(left) > 0 {
		t.Fatalf("no request met the fault: %v", left)
	}
	call(t, cluster, "kill_broker", `{"broker": 2}`)
	produce("second")

	var values []string
	for !slices.Contains(values, "second") {
		fetches := client.PollFetches(ctx)
		// The client reports that its group's coordinator has died, and joins again by itself.
		var session *kgo.ErrGroupSession
		if err := fetches.Err(); err != nil && !errors.As(err, &session) {
			t.Fatal(err)
		}
		fetches.EachRecord(func(record *kgo.Record) { values = append(values, string(record.Value)) })
	}
	if !slices.Equal(values, []string{"first", "second"}) {
		t.Fatalf("read %q", values)
	}
}

func TestWithKafkasTimingTheProducerOutlastsTheFailover(t *testing.T) {
	cluster := Start(t, "--kafka-timing", "--brokers", "3", "--topic", "orders:1:3")
	call(t, cluster, "move_leader", `{"topic": "orders", "partition": 0, "broker": 2}`)
	ctx, client := connect(t, cluster)

	call(t, cluster, "kill_broker", `{"broker": 2}`)

	if err := client.ProduceSync(ctx, kgo.StringRecord("late")).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func TestAnErrorReachesTheProducer(t *testing.T) {
	cluster := Start(t, "--strict", "--topic", "orders")
	ctx, client := connect(t, cluster)

	call(t, cluster, "fail_requests", `{"api": "Produce", "error": "TOPIC_AUTHORIZATION_FAILED"}`)

	err := client.ProduceSync(ctx, kgo.StringRecord("refused")).FirstErr()
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Fatalf("got %v", err)
	}
}

func TestARefusedCallHasTheMessageOfTheServer(t *testing.T) {
	_, err := Start(t).Call("roll", `{"topic": "absent"}`)
	if err == nil || !strings.Contains(err.Error(), "absent") {
		t.Fatalf("got %v", err)
	}
}

func TestAFailedStartHasItsCause(t *testing.T) {
	fatal := fatalRecorder{t, make(chan string, 1)}
	go func() {
		defer close(fatal.message)
		Start(fatal, "--topic", "orders:many")
	}()
	if message := <-fatal.message; !strings.Contains(message, "orders:many") {
		t.Fatalf("got %q", message)
	}
}

// fatalRecorder ends the goroutine in Fatalf as a test does, but does not fail the test.
type fatalRecorder struct {
	testing.TB
	message chan string
}

func (f fatalRecorder) Fatalf(format string, args ...any) {
	f.message <- fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func call(t *testing.T, cluster Cluster, name, body string) map[string]any {
	t.Helper()
	answer, err := cluster.Call(name, body)
	if err != nil {
		t.Fatal(err)
	}
	return answer
}

func connect(t *testing.T, cluster Cluster, options ...kgo.Opt) (context.Context, *kgo.Client) {
	t.Helper()
	client, err := kgo.NewClient(append(options,
		kgo.SeedBrokers(strings.Split(cluster.BootstrapServers, ",")...),
		kgo.DefaultProduceTopic("orders"),
		// By default the client looks for a new leader only every 5 s.
		kgo.MetadataMinAge(50*time.Millisecond),
	)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx, client
}
