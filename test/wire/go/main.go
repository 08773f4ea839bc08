// Drives the Go clients for test/wire/go.test.ts: LIBRARY COMMAND BOOTSTRAP TOPIC.
//
//	produce  writes the records on stdin, with acks=all and the library's partitioner
//	consume  reads as a member of the group named TOPIC until every partition has had the key "end", and commits
//	read     reads partition 0 with read_committed, without a group, until the key "end"
//
// Records are JSON, one per line. The variable RACK sets client.rack for franz-go and sarama.
package main

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"os"
	"strings"
	"time"
)

type record struct {
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Key       string `json:"key"`
	// Nil is a tombstone.
	Value *string `json:"value"`
	// The value of the header "trace".
	Trace string `json:"trace,omitempty"`
}

// A handler receives each record and returns whether it was the last one.
type handler func(record) bool

type library interface {
	produce(ctx context.Context, records []record) error
	consume(ctx context.Context, handle handler) error
	read(ctx context.Context, handle handler) error
}

type target struct {
	brokers []string
	topic   string
}

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: LIBRARY COMMAND BOOTSTRAP TOPIC")
	}
	to := target{strings.Split(os.Args[3], ","), os.Args[4]}
	client, known := map[string]library{"franz-go": franz{to}, "kafka-go": kafkaGo{to}, "sarama": saramaClient{to}}[os.Args[1]]
	if !known {
		log.Fatalf("unknown library %s", os.Args[1])
	}
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Second)
	defer cancel()
	switch os.Args[2] {
	case "produce":
		check(client.produce(ctx, parse(os.Stdin)))
	case "consume":
		check(client.consume(ctx, printUntilEnds(partitions)))
	case "read":
		check(client.read(ctx, printUntilEnds(1)))
	default:
		log.Fatalf("unknown command %s", os.Args[2])
	}
}

// The number of partitions of the topic that a group consumes.
const partitions = 3

func printUntilEnds(ends int) handler {
	out := json.NewEncoder(os.Stdout)
	return func(r record) bool {
		check(out.Encode(r))
		if r.Key == "end" {
			ends--
		}
		return ends == 0
	}
}

func parse(input io.Reader) (records []record) {
	for in := json.NewDecoder(input); in.More(); {
		var r record
		check(in.Decode(&r))
		records = append(records, r)
	}
	return records
}

func (r record) valueBytes() []byte {
	if r.Value == nil {
		return nil
	}
	return []byte(*r.Value)
}

func text(value []byte) *string {
	if value == nil {
		return nil
	}
	s := string(value)
	return &s
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
