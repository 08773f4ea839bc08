/** A producer that gives up early, and the scripted broker that it writes to. */
import type { Test } from 'tap'
import { Client } from '../../../client/client.ts'
import type { ProducerOptions } from '../../../client/producer/producer-settings.ts'
import { loopTransport } from '../loop-transport.ts'
import { ScriptedBroker } from '../scripted-broker.ts'

export async function fixture(
  t: Test,
  topics: Record<string, number> = { orders: 1 },
  options: ProducerOptions = {},
) {
  const broker = await ScriptedBroker.listen(t, topics)
  const transport = loopTransport(t)
  const client = new Client({
    transport,
    bootstrap: broker.bootstrap,
    requestTimeoutMs: 400,
    retryBackoffMs: 2,
    retryBackoffMaxMs: 20,
    topicTimeoutMs: 300,
  })
  t.teardown(() => client.close({ timeoutMs: 100 }))
  return { broker, client, clock: transport.clock, producer: client.producer(options) }
}

export function values(broker: ScriptedBroker, topic = 'orders', partition = 0): string[] {
  return broker.log(topic, partition).records.map(({ value }) => String(value))
}

export const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i))
