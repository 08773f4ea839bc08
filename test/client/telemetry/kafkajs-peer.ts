/**
 * Sends a record from kafkajs to a lograft handler, and one from lograft to a kafkajs handler, and prints all spans.
 * It is a process of its own, because OpenTelemetry patches kafkajs while that loads. Arguments: brokers and two topics.
 */
import { createRequire } from 'node:module'
import { KafkaJsInstrumentation } from '@opentelemetry/instrumentation-kafkajs'
import { InMemorySpanExporter } from '@opentelemetry/sdk-trace'
import { Client } from '../../../client/client.ts'
import { registerTracerProvider } from './tracer-provider.ts'

const [bootstrap = '', there = '', back = ''] = process.argv.slice(2)
const exporter = new InMemorySpanExporter()
const provider = registerTracerProvider(exporter)
new KafkaJsInstrumentation().enable()
const { Kafka, logLevel } = createRequire(import.meta.url)('kafkajs') as typeof import('kafkajs')

const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING })
const [producer, consumer] = [kafka.producer(), kafka.consumer({ groupId: back, maxWaitTimeInMs: 100 })]
await producer.connect()
await producer.send({ topic: there, messages: [{ value: 'paid' }] })

const client = new Client({ bootstrap })
await client
  .consumer({ groupId: there, topics: [there], from: 'beginning', stopAtEnd: true })
  .run(({ value }) => client.producer().send({ topic: back, value }))

await consumer.subscribe({ topic: back, fromBeginning: true })
await new Promise<void>((resolve, reject) => {
  consumer.run({ eachMessage: async () => resolve() }).catch(reject)
})
await Promise.all([consumer.disconnect(), producer.disconnect(), client.close()])
await provider.forceFlush()
const spans = exporter.getFinishedSpans().map((span) => ({
  name: `${span.instrumentationScope.name}: ${span.name}`,
  id: span.spanContext().spanId,
  parent: span.parentSpanContext?.spanId,
}))
console.log(JSON.stringify(spans))
