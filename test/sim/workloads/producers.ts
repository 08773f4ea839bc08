/** Idempotent producers of the client library, with many records in flight. */

import { partitionName } from '../../../client/base/partition.ts'
import type { Transport } from '../../../client/base/transport.ts'
import { Client } from '../../../client/client.ts'
import { simulatedTransport } from '../../../src/testkit/simulate/simulated-transport.ts'
import { hostOf, port } from '../../support/machine.ts'
import { type Context, noteAttempt, pick, sleep } from '../context.ts'

/** A producer gives up a batch after this time. */
export const deliveryTimeoutMs = 8000

export function transportOf(context: Context, name: string): Transport {
  return simulatedTransport(context.netOf(name), context.clock, context.random.fork(name))
}

export function clientOf(context: Context, name: string): Client {
  return new Client({
    bootstrap: context.plan.brokers.map((nodeId) => `${hostOf(nodeId)}:${port}`),
    clientId: name,
    requestTimeoutMs: 2000,
    callTimeoutMs: 10_000,
    transport: transportOf(context, name),
  })
}

export async function produce(context: Context, name: string): Promise<void> {
  const random = context.random.fork(`${name} choices`)
  const client = clientOf(context, name)
  const codec = pick(context.plan.clients.codecs, random)
  const producer = client.producer({
    compression: codec,
    lingerMs: random.below(2) * 5,
    batchBytesMax: pick([100, 1000, 100_000], random),
    deliveryTimeoutMs,
  })
  const waiting: Promise<void>[] = []
  while (!context.isStopping) {
    for (let left = 1 + random.below(6); left > 0; left--) waiting.push(send(context, name, producer, random))
    await sleep(context, random.below(100) * (context.plan.clients.slowdown ?? 1))
  }
  await Promise.all(waiting)
  await client.close({ timeoutMs: 1000 }).catch(() => {})
}

async function send(
  context: Context,
  process: string,
  producer: ReturnType<Client['producer']>,
  random: Context['random'],
): Promise<void> {
  const tp = pick(context.partitions, random)
  const value = context.nextValue()
  const begun = context.recorder.begin(process)
  const fixed = { kind: 'send', key: partitionName(tp), value, acks: -1, isOrdered: true } as const
  const beganMs = context.clock.monotonic()
  const content = value.padEnd(value.length + random.below(200), '.')
  try {
    const { offset } = await producer.send({ ...tp, value: content })
    begun.end('ok', { ...fixed, beganMs, offset: offset < 0 ? null : offset })
  } catch (error) {
    // One of several attempts may have succeeded, so that the outcome is unknown.
    context.recorder.count(`send ${(error as { code?: string }).code ?? String(error)}`)
    begun.end('info', { ...fixed, beganMs, offset: null })
  }
  noteAttempt(context, [value], beganMs)
}
