// @needs previous
// @release
/** 0.10 wrote the zeros of a Protobuf key, so the same key now has other bytes, and most often another partition. */
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import * as currentClient from '../../client/client.ts'
import * as currentProtobuf from '../../client/protobuf/protobuf.ts'
import type { Cluster } from '../../src/testkit/embedded/embedded.ts'
import { randomSchema, randomValue, syntaxes, textOf } from '../client/serdes/random-protobuf.ts'
import { randomFor } from '../support/random.ts'
import { clusterFor } from '../testkit/embedded/fixture.ts'
import { release } from './releases.ts'

const { directory, skip } = release('5a5c1411')
const current = { ...currentClient, ...currentProtobuf }
type Build = typeof current
const load = (name: string) => import(pathToFileURL(`${directory}/build/bundle/client/${name}.js`).href)
const old: Build = skip === false ? { ...(await load('client')), ...(await load('protobuf')) } : current

const proto = 'syntax = "proto3"; message LineKey { string order = 1; int32 line = 2; }'
const keys = Array.from({ length: 24 }, (_, n) => ({ order: `o${n}`, line: 0 }))
const [deletedEarly, deletedLate] = [keys.slice(0, 8), keys.slice(8, 16)]
const quiet = () => {}

function connect(t: Test, build: Build, cluster: Cluster, options: { writeDefaults?: boolean } = {}) {
  const logger = { debug: quiet, info: quiet, warn: quiet, error: quiet }
  const client = new build.Client({ bootstrap: cluster.bootstrap, logger })
  t.teardown(() => client.close({ timeoutMs: 0 }))
  const registry = new build.SchemaRegistry({ url: cluster.brokers[0]?.http ?? '' })
  const key = build.protobuf<(typeof keys)[number]>(registry, proto, options)
  const value = build.json<number>()
  const nullable = { key, value: build.nullable(value) }
  return { client, typed: client.typed({ lines: { key, value }, stream: nullable, copy: nullable }) }
}

/** Each form of a key, with its partition, that has a record in the topic. */
async function placesOf(cluster: Cluster, topic: string): Promise<string[]> {
  const records = await cluster.records(topic)
  return [...new Set(records.map(({ key, partition }) => `${key?.toString('hex')} ${partition}`))].sort()
}

async function compact(cluster: Cluster): Promise<void> {
  // The first round leaves the tombstones, and the second removes them.
  for (let round = 0; round < 3; round++) await cluster.clock.advance('8d')
}

const statesOf = (table: { get(key: (typeof keys)[number]): unknown }) => keys.map((key) => table.get(key))

t.test('a table of latest values keeps its keys in place, also deleted ones', { skip }, async (t) => {
  const cluster = await clusterFor(t, { http: true })
  const open = (build: Build) => connect(t, build, cluster).typed.table('lines', { partitions: 6 })
  const before = await open(old)
  await Promise.all(keys.map((key) => before.put(key, 1)))
  await Promise.all(deletedEarly.map((key) => before.delete(key)))
  await before.close()
  const places = await placesOf(cluster, 'lines')

  const [first, second] = [await open(current), await open(current)]
  t.strictSame(
    statesOf(first),
    keys.map((key) => (deletedEarly.includes(key) ? undefined : 1)),
  )
  await Promise.all(deletedLate.map((key) => first.delete(key)))
  await Promise.all(
    [first, second].flatMap((table) => keys.map((key) => table.update(key, (n = 0) => n + 1))),
  )
  t.strictSame(await placesOf(cluster, 'lines'), places)
  t.strictSame(
    statesOf(await open(current)),
    keys.map((_, n) => (n < 16 ? 2 : 3)),
  )

  await Promise.all(keys.map((key) => first.delete(key)))
  await Promise.all([first.close(), second.close()])
  await compact(cluster)
  t.strictSame(
    (await cluster.records('lines')).filter(({ value }) => value !== null),
    [],
    'no tombstone has missed',
  )
  const last = await open(current)
  await Promise.all(keys.map((key) => last.put(key, 4)))
  t.strictSame(
    statesOf(await open(current)),
    keys.map(() => 4),
  )
})

t.test('a table of events continues from its snapshots, and from all of its events', { skip }, async (t) => {
  const cluster = await clusterFor(t, { http: true })
  const open = (build: Build, name = 'counts') =>
    connect(t, build, cluster).typed.table('lines', {
      partitions: 6,
      initial: () => 0,
      evolve: (count, change) => (change === 0 ? null : count + change),
      snapshot: { name, every: 1, keepHistory: true },
    })
  const before = await open(old)
  await Promise.all(keys.map((key) => before.update(key, () => (deletedEarly.includes(key) ? [1, 0] : [1]))))
  await before.close()
  const places = await placesOf(cluster, 'lines')

  const after = await open(current)
  await Promise.all(deletedLate.map((key) => after.update(key, () => [0])))
  await Promise.all(keys.slice(8).map((key) => after.update(key, () => [1])))
  t.strictSame(await placesOf(cluster, 'lines'), places)
  // No snapshot has a deleted key, so these start anew, in the partitions of their new bytes.
  await Promise.all(deletedEarly.map((key) => after.update(key, () => [1])))
  t.equal((await placesOf(cluster, 'lines')).length, keys.length + deletedEarly.length)
  await after.close()
  for (const name of ['counts', 'replayed']) {
    const table = await open(current, name)
    t.strictSame([statesOf(table), table.failedKeys], [keys.map((_, n) => (n < 16 ? 1 : 2)), []], name)
  }
})

t.test('writeDefaults keeps the keys of any other topic, and a copy converts them', { skip }, async (t) => {
  const cluster = await clusterFor(t, { http: true })
  const { client, typed } = connect(t, current, cluster)
  const configs = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '86400000' }
  await client.admin().createTopics(['stream', 'copy'].map((name) => ({ name, partitions: 6, configs })))
  const [before, after] = [
    connect(t, old, cluster),
    connect(t, current, cluster, { writeDefaults: true }),
  ].map((one) => one.typed.producer())
  await Promise.all(keys.map((key) => before!.send('stream', 1, { key })))
  const places = await placesOf(cluster, 'stream')
  await Promise.all(deletedEarly.map((key) => after!.send('stream', null, { key })))
  t.strictSame(await placesOf(cluster, 'stream'), places)

  const producer = typed.producer()
  for await (const { key, value } of typed.consumer({
    topics: ['stream'],
    from: 'beginning',
    stopAtEnd: true,
  }))
    await producer.send('copy', value, { key })
  await Promise.all(deletedLate.map((key) => producer.send('copy', null, { key })))
  await compact(cluster)
  const remaining = async (topic: string) =>
    (await cluster.records(topic)).filter(({ value }) => value !== null).length
  t.strictSame([await remaining('stream'), await remaining('copy')], [16, 8])
})

t.test(
  'writeDefaults gives the bytes of 0.10, and both releases read the same values',
  { skip },
  async (t) => {
    const url = (await clusterFor(t, { http: true })).brokers[0]?.http ?? ''
    const random = randomFor('keys')
    for (let run = 0; run < 18; run++) {
      const schema = randomSchema(random, syntaxes[run % syntaxes.length]!)
      const context = { topic: `run${run}`, part: 'key' } as const
      const serdeOf = (build: Build, options = {}) =>
        build.protobuf(new build.SchemaRegistry({ url }), textOf(schema), { longs: 'bigint', ...options })
      const [before, kept, after] = [
        serdeOf(old),
        serdeOf(current, { writeDefaults: true }),
        serdeOf(current),
      ]
      for (let count = 0; count < 5; count++) {
        const { value } = randomValue(random, schema, 3)
        const stored = await before.serialize(value, context)
        t.equal((await kept.serialize(value, context))?.toString('hex'), stored?.toString('hex'))
        t.strictSame(await after.deserialize(stored, context), value)
        t.strictSame(await before.deserialize(await after.serialize(value, context), context), value)
      }
    }
  },
)
