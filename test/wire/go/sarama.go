package main

import (
	"context"
	"os"
	"sync"

	"github.com/IBM/sarama"
)

type saramaClient struct{ target }

func saramaConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Idempotent = true
	config.Producer.Compression = sarama.CompressionZSTD
	config.Producer.Return.Successes = true
	config.Net.MaxOpenRequests = 1
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.RackID = os.Getenv("RACK")
	return config
}

func (s saramaClient) produce(_ context.Context, records []record) error {
	producer, err := sarama.NewSyncProducer(s.brokers, saramaConfig())
	if err != nil {
		return err
	}
	defer producer.Close()
	var batch []*sarama.ProducerMessage
	for _, r := range records {
		batch = append(batch, &sarama.ProducerMessage{
			Topic:   s.topic,
			Key:     sarama.StringEncoder(r.Key),
			Value:   sarama.ByteEncoder(r.valueBytes()),
			Headers: []sarama.RecordHeader{{Key: []byte("trace"), Value: []byte(r.Trace)}},
		})
	}
	return producer.SendMessages(batch)
}

func (s saramaClient) consume(ctx context.Context, handle handler) error {
	group, err := sarama.NewConsumerGroup(s.brokers, s.topic, saramaConfig())
	if err != nil {
		return err
	}
	defer group.Close()
	running, stop := context.WithCancel(ctx)
	defer stop()
	member := &saramaMember{handle: handle, stop: stop}
	// Consume returns at each rebalance.
	for running.Err() == nil {
		if err := group.Consume(running, []string{s.topic}, member); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (s saramaClient) read(ctx context.Context, handle handler) error {
	consumer, err := sarama.NewConsumer(s.brokers, saramaConfig())
	if err != nil {
		return err
	}
	defer consumer.Close()
	partition, err := consumer.ConsumePartition(s.topic, 0, sarama.OffsetOldest)
	if err != nil {
		return err
	}
	defer partition.Close()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case m := <-partition.Messages():
			if handle(fromSarama(m)) {
				return nil
			}
		}
	}
}

type saramaMember struct {
	// Each partition has its own goroutine.
	mutex  sync.Mutex
	handle handler
	stop   func()
}

func (*saramaMember) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*saramaMember) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (member *saramaMember) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		member.mutex.Lock()
		session.MarkMessage(m, "")
		if member.handle(fromSarama(m)) {
			member.stop()
		}
		member.mutex.Unlock()
	}
	return nil
}

func fromSarama(m *sarama.ConsumerMessage) record {
	r := record{Partition: m.Partition, Offset: m.Offset, Key: string(m.Key), Value: text(m.Value)}
	for _, header := range m.Headers {
		if string(header.Key) == "trace" {
			r.Trace = string(header.Value)
		}
	}
	return r
}
