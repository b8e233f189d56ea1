package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

const roundRecords, recordSize = 3, 40_000

type trial struct {
	Bootstrap, Topic, Group string
	TLS                     *struct{ Trusted, Identity string }
	Login                   *struct{ Mechanism, User, Secret string }
}

// sarama leaves SCRAM to its user; this is the library that its example takes.
type scramClient struct {
	*scram.ClientConversation
	hash scram.HashGeneratorFcn
}

func (c *scramClient) Begin(user, password, authzID string) error {
	client, err := c.hash.NewClient(user, password, authzID)
	if err == nil {
		c.ClientConversation = client.NewConversation()
	}
	return err
}

type bearer string

func (b bearer) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(b)}, nil
}

func (t trial) config() *sarama.Config {
	config := newConfig()
	config.Metadata.Retry.Max = 0
	config.Consumer.Return.Errors = true
	config.Consumer.MaxWaitTime = 100 * time.Millisecond
	if t.TLS != nil {
		trusted, err := os.ReadFile(t.TLS.Trusted)
		check(err)
		config.Net.TLS.Enable = true
		config.Net.TLS.Config = &tls.Config{RootCAs: x509.NewCertPool()}
		config.Net.TLS.Config.RootCAs.AppendCertsFromPEM(trusted)
		if t.TLS.Identity != "" {
			identity, err := tls.LoadX509KeyPair(t.TLS.Identity, t.TLS.Identity)
			check(err)
			config.Net.TLS.Config.Certificates = []tls.Certificate{identity}
		}
	}
	if t.Login != nil {
		hashes := map[string]scram.HashGeneratorFcn{"SCRAM-SHA-256": scram.SHA256, "SCRAM-SHA-512": scram.SHA512}
		sasl := &config.Net.SASL
		sasl.Enable, sasl.Mechanism = true, sarama.SASLMechanism(t.Login.Mechanism)
		sasl.User, sasl.Password, sasl.TokenProvider = t.Login.User, t.Login.Secret, bearer(t.Login.Secret)
		sasl.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{hash: hashes[t.Login.Mechanism]} }
	}
	return config
}

// Ends the session when it has read one round.
type reader struct{ intact int }

func (*reader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*reader) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (r *reader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		session.MarkMessage(message, "")
		if bytes.Equal(message.Value, value(int(message.Offset), recordSize)) {
			r.intact++
		}
		if message.Offset == roundRecords-1 {
			break
		}
	}
	return nil
}

func (t trial) writeAndRead() (int, error) {
	client, err := sarama.NewClient([]string{t.Bootstrap}, t.config())
	if err != nil {
		return 0, err
	}
	defer client.Close()
	producer, err := sarama.NewSyncProducerFromClient(client)
	check(err)
	defer producer.Close()
	for i := range roundRecords {
		message := &sarama.ProducerMessage{Topic: t.Topic, Value: sarama.ByteEncoder(value(i, recordSize))}
		if _, _, err := producer.SendMessage(message); err != nil {
			return 0, err
		}
	}
	group, err := sarama.NewConsumerGroupFromClient(t.Group, client)
	check(err)
	defer group.Close()
	running, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	go func() { cancel(<-group.Errors()) }()
	read := &reader{}
	if err := group.Consume(running, []string{t.Topic}, read); err != nil {
		return 0, err
	}
	if read.intact != roundRecords {
		return 0, fmt.Errorf("%d records are intact: %w", read.intact, context.Cause(running))
	}
	return read.intact, nil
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
