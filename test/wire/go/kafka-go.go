package main

import (
	"context"
	"time"

	"github.com/segmentio/kafka-go"
)

type kafkaGo struct{ target }

func (k kafkaGo) produce(ctx context.Context, records []record) error {
	writer := &kafka.Writer{
		Addr:         kafka.TCP(k.brokers...),
		Topic:        k.topic,
		Balancer:     &kafka.Hash{},
		RequiredAcks: kafka.RequireAll,
		Compression:  kafka.Lz4,
		BatchTimeout: 10 * time.Millisecond,
	}
	defer writer.Close()
	var batch []kafka.Message
	for _, r := range records {
		headers := []kafka.Header{{Key: "trace", Value: []byte(r.Trace)}}
		batch = append(batch, kafka.Message{Key: []byte(r.Key), Value: r.valueBytes(), Headers: headers})
	}
	return writer.WriteMessages(ctx, batch...)
}

func (k kafkaGo) consume(ctx context.Context, handle handler) error {
	return k.readWith(ctx, kafka.ReaderConfig{GroupID: k.topic}, handle)
}

func (k kafkaGo) read(ctx context.Context, handle handler) error {
	return k.readWith(ctx, kafka.ReaderConfig{IsolationLevel: kafka.ReadCommitted}, handle)
}

func (k kafkaGo) readWith(ctx context.Context, config kafka.ReaderConfig, handle handler) error {
	// Close waits for the fetch in progress.
	config.Brokers, config.Topic, config.MaxWait = k.brokers, k.topic, time.Second
	reader := kafka.NewReader(config)
	defer reader.Close()
	for {
		// In a group, this also commits the offset.
		m, err := reader.ReadMessage(ctx)
		if err != nil {
			return err
		}
		r := record{Partition: int32(m.Partition), Offset: m.Offset, Key: string(m.Key), Value: text(m.Value)}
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
