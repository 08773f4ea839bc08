/** Programs with tables, as they were written for the releases that have them. Each returns what its user would see. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Client, EventTableOptions, KafkaError } from '../../../client/client.ts'
import type { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { release } from '../releases.ts'

export const tableReleases = { '0.8': 'e5a44734', '0.9': 'd99da572' } as const

export interface Build {
  readonly Client: typeof Client
  readonly startCluster: typeof startCluster
}

export async function importRelease(commit: string): Promise<Build> {
  const load = (path: string): Promise<Build> =>
    import(pathToFileURL(join(release(commit).directory, 'build/bundle', path)).href)
  return {
    Client: (await load('client/client.js')).Client,
    startCluster: (await load('embedded/embedded.js')).startCluster,
  }
}

export interface TableProgram {
  readonly title: string
  readonly result: unknown
  /** What the current release has to warn of. */
  readonly warning?: RegExp
  run(connect: () => Client, topic: string): Promise<unknown>
}

interface Booking {
  readonly type: string
  readonly cents: number
}

const outcomeOf = (call: Promise<unknown>) => call.catch((error: KafkaError) => error.code)

type AccountOptions = Partial<EventTableOptions<number, Booking>>

/** Version 1 withdraws after version 2 has transferred the whole balance, with an event that version 1 ignores. */
async function withdrawAfterTransfer(connect: () => Client, topic: string, options: AccountOptions) {
  const open = (version: number) =>
    connect().table(topic, {
      initial: () => 0,
      evolve: (sum, { type, cents }: Booking) => (type === 'Booked' || version > 1 ? sum + cents : sum),
      ...options,
      snapshot: { every: 1000, version, ...options.snapshot },
    })
  const [old, next] = [await open(1), await open(2)]
  await old.update('ada', () => [{ type: 'Booked', cents: 100 }])
  await next.update('ada', () => [{ type: 'Transferred', cents: -100 }])
  const withdrawal = old.update('ada', (sum) => (sum < 100 ? [] : [{ type: 'Booked', cents: -100 }]))
  return [await outcomeOf(withdrawal), old.get('ada')]
}

const counting = { initial: () => 0, evolve: (count: number, change: number) => count + change }

const of08: readonly TableProgram[] = [
  {
    title: 'an event carries a caught error, and a value a Set',
    result: ['failed', { tags: {} }],
    warning: /an Error .* as {}.*a Set .* as {}/,
    async run(connect, topic) {
      const client = connect()
      const payments = await client.table(topic, {
        initial: () => 'pending',
        evolve: (_, event: { status: string; cause: Error }) => event.status,
      })
      const status = await payments.update('p1', () => [{ status: 'failed', cause: new Error('declined') }])
      const users = await client.table(`${topic}-users`)
      await users.put('ada', { tags: new Set(['new']) })
      return [status, users.get('ada')]
    },
  },
  {
    title: 'an index that watch maintains gives each address to one user',
    result: 10,
    async run(connect, topic) {
      async function instance() {
        const users = await connect().table<string>(topic, { partitions: 1 })
        const taken = new Set<unknown>()
        users.watch((_, address) => taken.add(address))
        return (user: string, address: string) =>
          users.update(user, () => (taken.has(address) ? undefined : address))
      }
      const instances = [await instance(), await instance()]
      const given: unknown[] = []
      for (let n = 0; n < 10; n++)
        given.push(...(await Promise.all(instances.map((claim, i) => claim(`${n}/${i}`, `address ${n}`)))))
      return given.filter(Boolean).length
    },
  },
  {
    title: 'the initial state is edited before the first snapshot',
    result: [2, 12],
    warning: /different initial state/,
    async run(connect, topic) {
      const client = connect()
      for (const start of [0, 10]) {
        await using table = await client.table(topic, {
          ...counting,
          initial: () => start,
          snapshot: { every: 2 },
        })
        await table.update('lamp', () => [1])
      }
      const table = await client.table(topic, { ...counting, initial: () => 10, snapshot: { every: 2 } })
      return [(await client.snapshots.list(topic)).at(-1)?.offset, table.get('lamp')]
    },
  },
  {
    title: 'old code continues with a key whose event it ignores',
    result: [0, 0],
    warning: /version 2 has written events/,
    run: (connect, topic) => withdrawAfterTransfer(connect, topic, {}),
  },
]

const of09: readonly TableProgram[] = [
  ...[{ snapshot: { name: 'sums' } }, { snapshot: { keepHistory: true } }, { isolateKeys: true }].map(
    (options) => ({
      title: `old code with ${JSON.stringify(options)} does not overdraw, and still reads the key`,
      result: ['KEY_FAILED', 100],
      run: (connect: () => Client, topic: string) => withdrawAfterTransfer(connect, topic, options),
    }),
  ),
  {
    title: 'a Set is refused',
    result: 'INVALID_ARGUMENT',
    run: async (connect, topic) =>
      outcomeOf((await connect().table(topic, { isolateKeys: true })).put('ada', new Set([1]))),
  },
  {
    title: 'updates of different keys do not conflict',
    result: 2,
    async run(connect, topic) {
      const open = () => connect().table(topic, { ...counting, partitions: 1, snapshot: { name: 'counts' } })
      const tables = [await open(), await open()]
      let decisions = 0
      await Promise.all(tables.map((table, i) => table.update(`${i}`, () => [++decisions])))
      return decisions
    },
  },
  {
    title: 'a decide that reads the table conflicts with the updates that an index of watch lacks',
    result: 10,
    async run(connect, topic) {
      async function instance() {
        const users = await connect().table<string>(topic, { partitions: 1, isolateKeys: true })
        const taken = new Set<unknown>()
        users.watch((_, address) => taken.add(address))
        return (user: string, address: string) =>
          users.update(user, () => (users.has(user) || taken.has(address) ? undefined : address))
      }
      const instances = [await instance(), await instance()]
      const given: unknown[] = []
      for (let n = 0; n < 10; n++)
        given.push(...(await Promise.all(instances.map((claim, i) => claim(`${n}/${i}`, `address ${n}`)))))
      return given.filter(Boolean).length
    },
  },
  {
    title: "an update sees a producer's acknowledged record in an index of watch",
    result: [],
    async run(connect, topic) {
      const accounts = await connect().table<string>(topic, { partitions: 1, isolateKeys: true })
      const frozen = new Set<unknown>()
      accounts.watch((_, account) => frozen.add(account))
      const producer = connect().producer({ lingerMs: 0 })
      for (let n = 0; n < 20; n++) {
        const account = `account ${n}`
        await accounts.update(account, () => 'open')
        await producer.send({ topic, key: `freeze ${n}`, value: JSON.stringify(account) })
        await accounts.update(account, () => (frozen.has(account) ? undefined : 'paid'))
      }
      return [...accounts].filter(([, state]) => state === 'paid')
    },
  },
  {
    title: 'a serde passes its context to a different thread',
    result: ['lamp', 'lamp'],
    async run(connect, topic) {
      const value = {
        serialize: (text: string) => Buffer.from(text),
        deserialize: (bytes: Buffer | null, context: object) => structuredClone(context) && String(bytes),
      }
      const typed = connect().typed({ [topic]: { value } })
      const table = await typed.table(topic)
      await table.put('ada', 'lamp')
      const values = [table.get('ada')]
      for await (const record of typed.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true }))
        values.push(record.value)
      return values
    },
  },
  {
    title: 'a second service that copies the name saves nothing',
    result: [],
    async run(connect, topic) {
      const client = connect()
      const snapshot = { name: 'counts', every: 100 }
      await (await client.table(topic, { ...counting, snapshot })).update('lamp', () => [1])
      const copy = await client.table(topic, {
        ...counting,
        initial: () => 7,
        snapshot: { ...snapshot, every: 1 },
      })
      await copy.close()
      return await client.snapshots.list(topic, { name: 'counts' })
    },
  },
]

export const tablePrograms = { '0.8': of08, '0.9': of09 }
