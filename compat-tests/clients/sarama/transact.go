package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

type delivery struct {
	message *sarama.ConsumerMessage
	member  *sarama.ConsumerGroupMetadata
}

// The producer and the consumer of one name.
type application struct {
	brokers    []string
	producer   sarama.SyncProducer
	group      string
	leave      func() error
	deliveries chan delivery
	last       delivery
}

func (*application) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*application) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (a *application) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		select {
		case a.deliveries <- delivery{message, sarama.NewConsumerGroupMetadataFromSession(session, a.group, nil)}:
		case <-session.Context().Done():
		}
	}
	return nil
}

func (a *application) init(id string, timeoutMs int) (err error) {
	config := newConfig()
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Transaction.ID = id
	config.Producer.Transaction.Timeout = time.Duration(timeoutMs) * time.Millisecond
	// The defaults give up within seconds, before a busy machine has loaded a coordinator.
	config.Metadata.Retry.Max = 100
	config.Producer.Retry.Max = 100
	config.Producer.Transaction.Retry.Max = 600
	a.producer, err = sarama.NewSyncProducer(a.brokers, config)
	return err
}

func (a *application) subscribe(topic, group, isolation string) error {
	config := newConfig()
	levels := map[string]sarama.IsolationLevel{"read_committed": sarama.ReadCommitted, "read_uncommitted": sarama.ReadUncommitted}
	config.Consumer.IsolationLevel = levels[isolation]
	config.Consumer.Offsets.AutoCommit.Enable = false
	config.Consumer.MaxWaitTime = 100 * time.Millisecond
	consumer, err := sarama.NewConsumerGroup(a.brokers, group, config)
	if err != nil {
		return err
	}
	end, cancel := context.WithCancel(context.Background())
	a.group, a.deliveries = group, make(chan delivery)
	a.leave = func() error {
		cancel()
		return consumer.Close()
	}
	go func() {
		for end.Err() == nil {
			if err := consumer.Consume(end, []string{topic}, a); end.Err() == nil {
				check(err)
			}
		}
	}()
	return nil
}

func (a *application) step(step string, args []string) (value string, err error) {
	switch step {
	case "init":
		err = a.init(args[0], number(args[1]))
	case "begin":
		err = a.producer.BeginTxn()
	case "send":
		_, _, err = a.producer.SendMessage(&sarama.ProducerMessage{Topic: args[0], Value: sarama.StringEncoder(args[1])})
	case "offsets":
		// The producer sends them as part of its commit.
		value, err = "deferred", a.producer.AddMessageToTxnWithGroupMetadata(a.last.message, a.last.member, nil)
	case "commit":
		err = a.producer.CommitTxn()
	case "abort":
		err = a.producer.AbortTxn()
	case "subscribe":
		err = a.subscribe(args[0], args[1], args[2])
	case "poll":
		a.last = <-a.deliveries
		value = string(a.last.message.Value)
	case "leave":
		err = a.leave()
	default:
		err = fmt.Errorf("no step %s", step)
	}
	return value, err
}

func transact(bootstrap string) {
	applications := map[string]*application{}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Fields(input.Text())
		if applications[words[1]] == nil {
			applications[words[1]] = &application{brokers: strings.Split(bootstrap, ",")}
		}
		if value, err := applications[words[1]].step(words[0], words[2:]); err != nil {
			fmt.Println("error", err)
		} else {
			fmt.Println("ok", value)
		}
	}
}
