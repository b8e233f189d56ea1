// The package sr; see "Programs for the schema registry" in ../../README.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"reflect"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

var ctx = context.Background()

// sr frames a payload and leaves its encoding to the caller, so each format has the order already encoded.
type format struct {
	topic   string
	kind    sr.SchemaType
	text    string
	index   []int
	payload string
}

var formats = []format{
	{"avro", sr.TypeAvro,
		`{"type":"record","name":"Order","fields":[{"name":"item","type":"string"},{"name":"count","type":"int"}]}`,
		nil, "\x0ccrème\x06"},
	{"json", sr.TypeJSON,
		`{"type":"object","properties":{"item":{"type":"string"},"count":{"type":"integer"}}}`,
		nil, `{"item":"crème","count":3}`},
	{"protobuf", sr.TypeProtobuf,
		"syntax = \"proto3\";\n\nmessage Order {\n  string item = 1;\n  int32 count = 2;\n}\n",
		[]int{0}, "\x0a\x06crème\x10\x03"},
}

func must[T any](value T, err error) T {
	same(err, nil)
	return value
}

func same[T any](got, wanted T) {
	if !reflect.DeepEqual(got, wanted) {
		log.Panicf("got %+v, wanted %+v", got, wanted)
	}
}

func (f format) serde(id int) *sr.Serde {
	serde := sr.NewSerde()
	serde.Register(id, "", sr.Index(f.index...),
		sr.EncodeFn(func(value any) ([]byte, error) { return []byte(value.(string)), nil }),
		sr.DecodeFn(func(data []byte, value any) error { *value.(*string) = string(data); return nil }))
	return serde
}

func (f format) roundTrip(writer, reader *sr.Client) {
	subject, schema := f.topic+"-value", sr.Schema{Type: f.kind, Schema: f.text}
	created := must(writer.CreateSchema(ctx, subject, schema))
	kafka := must(kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ConsumeTopics(f.topic)))
	defer kafka.Close()
	must(kafka.ProduceSync(ctx, &kgo.Record{Topic: f.topic, Value: must(f.serde(created.ID).Encode(f.payload))}).First())
	fetches := kafka.PollRecords(ctx, 1)
	same(fetches.Err(), nil)
	value := fetches.Records()[0].Value

	id, _, err := new(sr.ConfluentHeader).DecodeID(value)
	same(err, nil)
	same(must(reader.SchemaByID(ctx, id)), schema)
	same(must(reader.LookupSchema(ctx, subject, schema)), created)
	var payload string
	same(f.serde(id).Decode(value, &payload), nil)
	same(payload, f.payload)
	fmt.Println(f.topic)
}

// Takes a subject from its first setting to its permanent deletion.
func administer(client *sr.Client) {
	const subject = "shop/numbers"
	narrow, wide := sr.Schema{Schema: `"int"`}, sr.Schema{Schema: `"long"`}
	same(client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull}, subject)[0].Err, nil)
	same(client.Compatibility(ctx, subject)[0].Level, sr.CompatFull)
	must(client.CreateSchema(ctx, subject, narrow))
	same(must(client.CheckCompatibility(ctx, subject, -1, wide)).Is, false)
	_, err := client.CreateSchema(ctx, subject, wide)
	var refusal *sr.ResponseError
	same(errors.As(err, &refusal), true)
	same(refusal.ErrorCode, 40901)

	same(client.ResetCompatibility(ctx, subject)[0].Err, nil)
	same(must(client.CreateSchema(ctx, subject, wide)).Version, 2)
	same(len(must(client.Schemas(ctx, subject))), 2)
	same(client.SetMode(ctx, sr.ModeReadOnly, subject)[0].Err, nil)
	same(client.Mode(ctx, subject)[0].Mode, sr.ModeReadOnly)
	same(client.ResetMode(ctx, subject)[0].Err, nil)
	same(must(client.DeleteSubject(ctx, subject, sr.SoftDelete)), []int{1, 2})
	same(must(client.DeleteSubject(ctx, subject, sr.HardDelete)), []int{1, 2})
}

func main() {
	// The default of 5 s would make the test depend on the machine's load.
	patient := sr.HTTPClient(&http.Client{Timeout: time.Minute})
	writer, reader := must(sr.NewClient(sr.URLs(os.Args[2]), patient)), must(sr.NewClient(sr.URLs(os.Args[3]), patient))
	for _, f := range formats {
		f.roundTrip(writer, reader)
	}
	administer(writer)
}
