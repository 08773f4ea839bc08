// @slow
/** The registry's share of the heap limits registrations, and records that are produced to its topic. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Client, type KafkaError } from '../../client/client.ts'
import { heapShares } from '../../src/config/heap-shares.ts'
import { Settings } from '../../src/config/settings.ts'
import { startBroker } from '../../src/main.ts'
import { parseRecord } from '../../src/registry/records.ts'
import { RegistryState } from '../../src/registry/state.ts'
import { send } from '../http/send.ts'

const shareBytes = 100_000
/** It takes a fifth of the share. */
const schemaOf = (n: number): string => JSON.stringify({ type: 'int', doc: `${n}`.repeat(9000) })
const recordOf = (n: number) => ({
  topic: '_schemas',
  key: JSON.stringify({ keytype: 'SCHEMA', subject: `s${n}`, version: 1, magic: 1 }),
  value: JSON.stringify({ id: n, schema: schemaOf(n) }),
})
const nine = [1, 2, 3, 4, 5, 6, 7, 8, 9]

async function startSmall(t: Test) {
  const dataDir = mkdtempSync(join(tmpdir(), 'lograft-registry-'))
  const start = (port: number) =>
    startBroker({
      ...{ nodeId: 1, dataDir, host: '127.0.0.1', port, advertised: null, http: { port: 0 } },
      settings: new Settings({ heapBytesMax: shareBytes / heapShares.schemas }),
      onEvent: () => {},
    })
  let broker = await start(0)
  const client = new Client({ bootstrap: broker.bootstrap })
  t.teardown(async () => {
    await client.close()
    await broker.stop()
    rmSync(dataDir, { recursive: true })
  })
  const request = async (method: string, path: string, body?: unknown) =>
    JSON.parse((await send(broker.http ?? '', method, path, { body })).text)
  await request('PUT', '/config', { compatibility: 'NONE' })
  const restart = async (): Promise<void> => {
    await broker.stop()
    broker = await start(Number(broker.bootstrap.split(':')[1]))
  }
  return { client, request, restart }
}

t.test('a full registry refuses new schemas, also after a restart, until some are deleted', async (t) => {
  const { request, restart } = await startSmall(t)
  const register = (n: number) => request('POST', `/subjects/s${n}/versions`, { schema: schemaOf(n) })
  const codes = []
  for (const n of nine) codes.push((await register(n)).error_code ?? 0)
  t.strictSame(codes, [0, 0, 0, 0, 0, 42205, 42205, 42205, 42205])
  await restart()
  t.match(await register(1), { id: 1 })
  t.match(await register(7), { error_code: 42205, message: /share of this broker's heap/ })
  t.match(await request('PUT', '/config/new', { compatibility: 'FULL' }), { error_code: 42205 })
  for (const query of ['', '?permanent=true'])
    t.strictSame(await request('DELETE', `/subjects/s1${query}`), [1])
  t.match(await register(7), { id: 6 })
})

t.test('produced records count too: concurrent ones, compressed ones, and after a restart', async (t) => {
  const { client, request, restart } = await startSmall(t)
  const outcomeOf = (sent: Promise<unknown>) =>
    sent.then(
      () => 'stored',
      ({ code }: KafkaError) => code,
    )
  const compressing = client.producer({ compression: 'gzip', lingerMs: 50, batchBytesMax: 500_000 })
  t.equal(await outcomeOf(compressing.sendAll(nine.map(recordOf))), 'POLICY_VIOLATION')
  const outcomes = await Promise.all(
    nine.map((n) => outcomeOf(client.producer({ acks: 1 }).send(recordOf(n)))),
  )
  t.strictSame(outcomes.toSorted(), [...Array(4).fill('POLICY_VIOLATION'), ...Array(5).fill('stored')])
  await restart()
  const [stored, refused] = [outcomes.indexOf('stored') + 1, outcomes.indexOf('POLICY_VIOLATION') + 1]
  const producer = client.producer()
  await t.rejects(producer.send(recordOf(refused)), { message: /share of this broker's heap/ })
  await producer.send({ ...recordOf(stored), value: null })
  await producer.send(recordOf(refused))
  t.equal((await request('GET', '/subjects')).length, 5)
})

t.test('a schema counts once, however many subjects have it', async (t) => {
  const { client, request, restart } = await startSmall(t)
  const register = (subject: string, n: number) =>
    request('POST', `/subjects/${subject}/versions`, { schema: schemaOf(n) })
  for (const n of nine) t.match(await register(`s${n}`, 1), { id: 1 })
  const copies = nine.map((n) => ({ ...recordOf(10 + n), value: recordOf(1).value }))
  await client.producer({ lingerMs: 50, batchBytesMax: 500_000 }).sendAll(copies)
  await restart()
  t.match(await register('other', 2), { id: 2 })
})

t.test('a text is held until its last version is removed', async (t) => {
  const state = new RegistryState()
  const apply = (n: number, value: string | null): number => {
    state.apply(parseRecord(recordOf(n).key, value))
    return state.texts.heapBytes
  }
  const bytes = apply(1, recordOf(1).value)
  t.ok(bytes > 18_000)
  t.strictSame([apply(2, recordOf(1).value), apply(1, null), apply(2, null)], [bytes, bytes, 0])
})

t.test('contexts and unknown fields count, and a deeply nested record is malformed', async (t) => {
  const bytesOf = (key: string, value: string): number => {
    const state = new RegistryState()
    state.apply(parseRecord(key, value))
    return state.heapBytes
  }
  const withExtra = (extra: string) => bytesOf(recordOf(1).key, `{"id":1,"schema":"","extra":${extra}}`)
  t.ok(bytesOf('{"keytype":"CONTEXT","context":".a"}', '{}') > 0)
  t.ok(withExtra(JSON.stringify(Array(10_000).fill({}))) > 300_000)
  t.throws(() => withExtra('['.repeat(50_000) + ']'.repeat(50_000)), { name: 'MalformedRecord' })
})
