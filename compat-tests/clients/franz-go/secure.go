package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const roundRecords, recordSize = 3, 40_000

type trial struct {
	Bootstrap, Topic, Group string
	TLS                     *struct{ Trusted, Identity string }
	Login                   *struct{ Mechanism, User, Secret string }
	Reauthentications       int64
	StopFile                string `json:"stop_file"`
}

// Counts the logins beyond the first of each connection.
type counted struct {
	sasl.Mechanism
	again atomic.Int64
}

func (c *counted) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	c.again.Add(1)
	return c.Mechanism.Authenticate(ctx, host)
}

func (c *counted) OnBrokerConnect(kgo.BrokerMetadata, time.Duration, net.Conn, error) {
	c.again.Add(-1)
}

func (t trial) tlsConfig() *tls.Config {
	trusted, err := os.ReadFile(t.TLS.Trusted)
	check(err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(trusted)
	if t.TLS.Identity != "" {
		identity, err := tls.LoadX509KeyPair(t.TLS.Identity, t.TLS.Identity)
		check(err)
		config.Certificates = []tls.Certificate{identity}
	}
	return config
}

func (t trial) mechanism() sasl.Mechanism {
	user, secret := t.Login.User, t.Login.Secret
	return map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: user, Pass: secret}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: user, Pass: secret}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: user, Pass: secret}.AsSha512Mechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: secret}.AsMechanism(),
	}[t.Login.Mechanism]
}

func (t trial) isStopped() bool {
	_, err := os.Stat(t.StopFile)
	return t.StopFile == "" || err == nil
}

func (t trial) writeAndRead() (int, error) {
	options := []kgo.Opt{
		kgo.DefaultProduceTopic(t.Topic), kgo.ConsumerGroup(t.Group), kgo.FetchMaxWait(100 * time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableAutoCommit(), kgo.DialTimeout(time.Minute),
	}
	logins := &counted{}
	if t.TLS != nil {
		options = append(options, kgo.DialTLSConfig(t.tlsConfig()))
	}
	if t.Login != nil {
		logins.Mechanism = t.mechanism()
		options = append(options, kgo.SASL(logins), kgo.WithHooks(logins))
	}
	client := newClient(t.Bootstrap, options...)
	defer client.Close()
	// Gives the error of a dial or a login at once, without retries.
	if err := client.Ping(ctx); err != nil {
		return 0, err
	}
	written, places := 0, map[int]string{}
	for written == 0 || t.Reauthentications > max(logins.again.Load(), 0) || !t.isStopped() {
		time.Sleep(50 * time.Millisecond)
		var records []*kgo.Record
		for range roundRecords {
			records = append(records, kgo.KeySliceRecord([]byte(strconv.Itoa(written)), value(written, recordSize)))
			written++
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return 0, err
		}
		client.AddConsumeTopics(t.Topic)
		for len(places) < written {
			if err := read(client, places); err != nil {
				return 0, err
			}
		}
	}
	return written, client.CommitUncommittedOffsets(ctx)
}

func read(client *kgo.Client, places map[int]string) error {
	limited, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	fetches := client.PollFetches(limited)
	for _, r := range fetches.Records() {
		index, place := number(string(r.Key)), fmt.Sprint(r.Partition, ":", r.Offset)
		if before, seen := places[index]; seen && before != place || !bytes.Equal(r.Value, value(index, recordSize)) {
			return fmt.Errorf("damaged or written again at %s", place)
		}
		places[index] = place
	}
	return fetches.Err()
}

func secure() {
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var t trial
		check(input.Decode(&t))
		if records, err := t.writeAndRead(); err != nil {
			say(map[string]any{"error": err.Error()})
		} else {
			say(map[string]any{"records": records})
		}
	}
}
