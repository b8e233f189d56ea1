package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The producer and the consumer of one name. In franz-go they are one client, so it is made at its first use.
type application struct {
	options []kgo.Opt
	inGroup bool
	client  *kgo.Client
	session *kgo.GroupTransactSession
}

func (a *application) init(id string, timeoutMs int) (err error) {
	options := append(a.options, kgo.TransactionalID(id), kgo.TransactionTimeout(time.Duration(timeoutMs)*time.Millisecond))
	if a.inGroup {
		a.session, err = kgo.NewGroupTransactSession(options...)
		check(err)
		a.client = a.session.Client()
	} else {
		a.client, err = kgo.NewClient(options...)
		check(err)
	}
	_, _, err = a.client.ProducerID(ctx)
	return err
}

func (a *application) end(commit kgo.TransactionEndTry) error {
	if a.session == nil {
		return a.client.EndTransaction(ctx, commit)
	}
	committed, err := a.session.End(ctx, commit)
	if err == nil && committed != bool(commit) {
		return errors.New("the session aborted the transaction")
	}
	return err
}

func (a *application) poll() (value string, err error) {
	if a.client == nil {
		a.client, err = kgo.NewClient(a.options...)
		check(err)
	}
	for err == nil {
		fetches := a.client.PollRecords(ctx, 1)
		if records := fetches.Records(); len(records) > 0 {
			return string(records[0].Value), nil
		}
		err = fetches.Err()
	}
	return "", err
}

func (a *application) step(step string, args []string) (value string, err error) {
	switch step {
	case "init":
		err = a.init(args[0], number(args[1]))
	case "begin":
		err = a.client.BeginTransaction()
	case "send":
		err = a.client.ProduceSync(ctx, &kgo.Record{Topic: args[0], Value: []byte(args[1])}).FirstErr()
	case "offsets":
		// The session sends them as part of its commit.
		value = "deferred"
	case "commit":
		err = a.end(kgo.TryCommit)
	case "abort":
		err = a.end(kgo.TryAbort)
	case "subscribe":
		levels := map[string]kgo.IsolationLevel{"read_committed": kgo.ReadCommitted(), "read_uncommitted": kgo.ReadUncommitted()}
		a.options = append(a.options, kgo.ConsumeTopics(args[0]), kgo.ConsumerGroup(args[1]), kgo.DisableAutoCommit(),
			kgo.FetchIsolationLevel(levels[args[2]]), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		a.inGroup = true
	case "poll":
		return a.poll()
	case "leave":
		a.client.Close()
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
			applications[words[1]] = &application{options: []kgo.Opt{
				kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.MetadataMinAge(100 * time.Millisecond),
				kgo.RecordPartitioner(kgo.ManualPartitioner()),
				// The defaults can give up before a busy machine has loaded a coordinator.
				kgo.RetryTimeout(2 * time.Minute), kgo.RequestRetries(100),
			}}
		}
		if value, err := applications[words[1]].step(words[0], words[2:]); err != nil {
			fmt.Println("error", err)
		} else {
			fmt.Println("ok", value)
		}
	}
}
