/** A group that keeps the total of each customer in snapshots. */
import { json } from 'node:stream/consumers'
import type { Client, RestoredSnapshot, StatefulConsumerOptions } from '../../../client/client.ts'
import { type Stage, simulated } from '../simulated.ts'

export type Totals = Record<string, number>
export type Options = Partial<StatefulConsumerOptions<Totals>>

export const topic = 'usage'
export const customers = ['ada', 'bob', 'cy', 'dee', 'eve', 'fay', 'gus', 'hal']
export const each = (total: number): Totals => Object.fromEntries(customers.map((name) => [name, total]))
export const restore = async ({ content }: RestoredSnapshot) => (await json(content)) as Totals

export function join(client: Client, options: Options = {}) {
  const states = { initial: (): Totals => ({}), restore, save: (state: Totals) => JSON.stringify(state) }
  return client.snapshots.consumer({ topics: [topic], groupId: 'totals', ...states, ...options })
}

/** Returns a handler that also notes in `seen` the latest total of each customer. */
export function adder(seen: Totals, factor = 1) {
  return ({ key, value, state }: { key: Buffer | null; value: Buffer | null; state: Totals }): void => {
    const customer = String(key)
    state[customer] = (state[customer] ?? 0) + factor * JSON.parse(String(value))
    seen[customer] = state[customer]
  }
}

/** Reads to the end, and resolves with the totals that have changed. */
export async function sum(client: Client, options: Options = {}, factor = 1): Promise<Totals> {
  const seen: Totals = {}
  await (await join(client, { stopAtEnd: true, ...options })).run(adder(seen, factor))
  return seen
}

/** Sends one record for each customer, by default to the partition that the present number of partitions gives. */
export async function charge(client: Client, amount: number | string, partitionOf?: (key: Buffer) => number) {
  await using producer = client.producer()
  await producer.refreshTopic(topic)
  const place = (key: string) => partitionOf && { partition: partitionOf(Buffer.from(key)) }
  await producer.sendAll(customers.map((key) => ({ topic, key, value: `${amount}`, ...place(key) })))
}

export function withUsage(undoPeriod: string, scenario: (stage: Stage) => Promise<void>, nodes = 1) {
  const configs = { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': undoPeriod }
  return simulated({ summary: false, nodes, topics: [{ name: topic, partitions: 3, configs }] }, scenario)
}
