/** Counters that are incremented by reading, deciding and writing, in lograft and in NATS. */
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { notInstalled, toolsDirectory } from '../../test/install/cache.ts'
import { Client } from '../bundled-client.ts'

export interface Counters {
  /** Resolves with the new value. */
  increment(key: string): Promise<number>
}

export const openTable = (client: Client, topic: string, every: number) =>
  client.table(topic, {
    initial: () => 0,
    evolve: (count, event: { change: number }) => count + event.change,
    snapshot: { name: 'counts', every, keepHistory: true },
    isolateKeys: true,
  })

export async function lograftCounters(bootstrap: string, topic: string): Promise<Counters> {
  const table = await openTable(new Client({ bootstrap }), topic, 1_000)
  return { increment: (key) => table.update(key, () => [{ change: 1 }]) }
}

/** The used part of NATS's client, whose own types `npm ci` does not install. */
interface Library {
  connect(options: { servers: string }): Promise<unknown>
  Kvm: new (connection: unknown) => { create(name: string): Promise<Bucket> }
}

interface Bucket {
  get(key: string): Promise<{ revision: number; string(): string } | null>
  put(key: string, value: string, options: { previousSeq: number }): Promise<number>
}

const installation = join(toolsDirectory, 'nats/installed-from')
export const natsServer = join(toolsDirectory, 'nats-server/bin/nats-server')
export const natsSkip = ![installation, natsServer].every(existsSync) && notInstalled('NATS')

/** An instance remembers revisions and queues the updates of a key, so that it reads only after a conflict with another. */
export async function natsCounters(servers: string, name: string): Promise<Counters> {
  const load = createRequire(installation) as (name: string) => Library
  const connection = await load('@nats-io/transport-node').connect({ servers })
  const bucket = await new (load('@nats-io/kv').Kvm)(connection).create(name)
  const absent = { count: 0, revision: 0 }
  const latest = new Map<string, Promise<typeof absent>>()
  async function compareAndSet(key: string, previous: Promise<typeof absent> | undefined) {
    for (let known = (await previous) ?? absent; ;) {
      const count = known.count + 1
      try {
        return { count, revision: await bucket.put(key, `${count}`, { previousSeq: known.revision }) }
      } catch (error) {
        if (!/wrong last sequence/.test(String(error))) throw error
        const entry = await bucket.get(key)
        known = entry === null ? absent : { count: Number(entry.string()), revision: entry.revision }
      }
    }
  }
  return {
    async increment(key) {
      const next = compareAndSet(key, latest.get(key))
      latest.set(key, next)
      return (await next).count
    },
  }
}
