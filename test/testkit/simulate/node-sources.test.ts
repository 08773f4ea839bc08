import assert from 'node:assert/strict'
import { File as ImportedFile } from 'node:buffer'
import { execFileSync } from 'node:child_process'
import crypto, { randomUUIDv7 } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { uptime } from 'node:os'
import { eventLoopUtilization } from 'node:perf_hooks'
import util from 'node:util'
import t from 'tap'
import { simulate } from '../../../src/testkit/simulate/testing.ts'
import { failureOf, quiet, replayed } from './failures.ts'

const { instant } = Temporal.Now
const utcMs = (time: Temporal.PlainDateTime) => time.toZonedDateTime('UTC').epochMilliseconds
const timeOfUuid = (uuid: string) => Number.parseInt(uuid.replace('-', '').slice(0, 12), 16)

const wallClocks: Record<string, () => number> = {
  instant: () => Temporal.Now.instant().epochMilliseconds,
  savedInstant: () => instant().epochMilliseconds,
  zonedDateTimeISO: () => Temporal.Now.zonedDateTimeISO().epochMilliseconds,
  plainDateTimeISO: () => utcMs(Temporal.Now.plainDateTimeISO('+09:00').subtract({ hours: 9 })),
  plainDateAndTime: () =>
    utcMs(Temporal.Now.plainDateISO('UTC').toPlainDateTime(Temporal.Now.plainTimeISO('UTC'))),
  randomUUIDv7: () => timeOfUuid(randomUUIDv7()),
  File: () => new File([], 'a').lastModified,
  ImportedFile: () => new ImportedFile([], 'a', { type: 'text/plain' }).lastModified,
}

const monotonicClocks: Record<string, () => number> = {
  uptime: () => uptime() * 1000,
  Event: () => new Event('a').timeStamp,
  PerformanceMark: () => new PerformanceMark('a').startTime,
  eventLoopUtilization: () => eventLoopUtilization().idle,
}

t.test('every clock shows the virtual time, and the real time outside a run', async () => {
  await replayed(async ({ sleep }) => {
    const before = performance.eventLoopUtilization()
    await sleep('1m')
    for (const [name, read] of Object.entries(wallClocks)) assert.equal(read(), Date.now(), name)
    for (const [name, read] of Object.entries(monotonicClocks))
      assert.ok(Math.abs(read() - performance.now()) < 1e-6, name)
    const { idle, utilization } = performance.eventLoopUtilization(before)
    assert.deepEqual([Math.round(idle), utilization], [60_000, 0])
    assert.equal(new File([], 'a', { lastModified: 5 }).lastModified, 5)
    assert.throws(() => Temporal.Now.plainDateISO('Nowhere'), RangeError)
  })
  const startMs = Date.now()
  for (const [name, read] of Object.entries(wallClocks)) assert.ok(read() >= startMs - 1, name)
})

t.test('version 7 UUIDs and the aliases of randomBytes follow the seed', async (t) => {
  const draw = () => [
    randomUUIDv7(),
    randomUUIDv7(),
    ...['pseudoRandomBytes', 'prng', 'rng'].map((alias) => Reflect.get(crypto, alias)(8).toString('hex')),
  ]
  const all = [...(await replayed(draw)), ...(await simulate({ ...quiet, seed: 2 }, draw)).value]
  t.equal(new Set(all).size, all.length)
  t.match(all[0], /^[\da-f]{8}-[\da-f]{4}-7[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/)
})

t.test('util.debounce waits on virtual time, and a wait of util.throttle fails the seed', async (t) => {
  const [debounce, throttle] = ['debounce', 'throttle'].map((name) => Reflect.get(util, name))
  t.equal(await replayed(async () => -Date.now() + (await debounce(Date.now, 60_000)())), 60_000)
  const failure = await failureOf(quiet, async () => {
    const throttled = throttle(() => {}, 1, 1000)
    await Promise.all([throttled(), throttled()])
  })
  t.match(failure.message, /util\.throttle on the real clock/)
})

t.test('Node has no function or module whose use of time and randomness was not reviewed', async (t) => {
  // A process of its own, without options, because the test runner adds names.
  const names = execFileSync(process.execPath, [`${import.meta.dirname}/node-names.ts`], {
    encoding: 'utf8',
    env: {},
  })
  const reviewed = new Set(entriesOf(readFileSync(`${import.meta.dirname}/node-names.txt`, 'utf8')))
  t.ok(entriesOf(names).includes('Temporal.Now: instant'))
  t.strictSame(
    entriesOf(names).filter((entry) => !reviewed.has(entry)),
    [],
    'make each follow the seed or list it in docs/reference/simulate.md, then write node-names.txt with node-names.ts',
  )
})

function entriesOf(text: string): string[] {
  return text.split(/\r?\n/).flatMap((line) => {
    const [owner, names = ''] = line.split(': ')
    return names.split(' ').map((name) => `${owner}: ${name}`)
  })
}
