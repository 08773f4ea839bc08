package main

import (
	"context"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
)

type franz struct{ target }

func (f franz) connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(f.brokers...), kgo.Rack(os.Getenv("RACK")))...)
	check(err)
	return client
}

func (f franz) produce(ctx context.Context, records []record) error {
	client := f.connect(kgo.DefaultProduceTopic(f.topic))
	defer client.Close()
	var batch []*kgo.Record
	for _, r := range records {
		headers := []kgo.RecordHeader{{Key: "trace", Value: []byte(r.Trace)}}
		batch = append(batch, &kgo.Record{Key: []byte(r.Key), Value: r.valueBytes(), Headers: headers})
	}
	return client.ProduceSync(ctx, batch...).FirstErr()
}

func (f franz) consume(ctx context.Context, handle handler) error {
	client := f.connect(kgo.ConsumeTopics(f.topic), kgo.ConsumerGroup(f.topic))
	defer client.Close()
	if err := poll(ctx, client, handle); err != nil {
		return err
	}
	return client.CommitUncommittedOffsets(ctx)
}

func (f franz) read(ctx context.Context, handle handler) error {
	client := f.connect(kgo.ConsumeTopics(f.topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	return poll(ctx, client, handle)
}

func poll(ctx context.Context, client *kgo.Client, handle handler) error {
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, m := range fetches.Records() {
			r := record{Partition: m.Partition, Offset: m.Offset, Key: string(m.Key), Value: text(m.Value)}
			for _, header := range m.Headers {
				if header.Key == "trace" {
					r.Trace = string(header.Value)
				}
			}
			if handle(r) {
				return nil
			}
		}
	}
}
