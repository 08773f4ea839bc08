import { AsyncLocalStorage } from 'node:async_hooks'
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { mock } from 'node:test'
import { setTimeout as namedTimeout } from 'node:timers'
import {
  setTimeout as delay,
  setInterval as every,
  setImmediate as immediate,
  scheduler,
} from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'
import { simulate } from '../../../src/testkit/simulate/testing.ts'
import { failureOf, quiet } from './failures.ts'

const saved = { setTimeout, now: Date.now, random: Math.random, hrtime: process.hrtime, randomUUID }
const savedWait = promisify(setTimeout)

const resultOf = async <T>(scenario: () => T | Promise<T>): Promise<T> =>
  (await simulate(quiet, scenario)).value

t.test(
  'every way to wait follows virtual time, also through references that were saved earlier',
  async (t) => {
    const waits: Record<string, () => Promise<unknown>> = {
      global: () => new Promise((resolve) => setTimeout(resolve, 2000)),
      saved: () => new Promise((resolve) => saved.setTimeout(resolve, 2000)),
      named: () => new Promise((resolve) => namedTimeout(resolve, 2000)),
      promisified: () => savedWait(2000),
      promises: () => delay(2000, null, { ref: false }),
      scheduler: () => scheduler.wait(2000),
      signal: () => delay(9000, null, { signal: AbortSignal.timeout(2000) }).catch(() => {}),
      async iterator() {
        let ticks = 0
        for await (const _ of every(500)) if (++ticks === 4) break
      },
    }
    const measured = await resultOf(() =>
      Promise.all(
        Object.entries(waits).map(async ([name, wait]) => {
          const [date, monotonic, tuple, big] = [
            saved.now(),
            performance.now(),
            saved.hrtime(),
            process.hrtime.bigint(),
          ]
          await wait()
          const nanoseconds = Number(process.hrtime.bigint() - big)
          return [
            name,
            Date.parse(new Date().toISOString()) - date,
            performance.now() - monotonic,
            process.hrtime(tuple),
            nanoseconds,
          ]
        }),
      ),
    )
    t.strictSame(
      measured,
      Object.keys(waits).map((name) => [name, 2000, 2000, [2, 0], 2e9]),
    )
  },
)

t.test('timers are cleared, refreshed and ordered as in Node', async (t) => {
  const storage = new AsyncLocalStorage<string>()
  const calls = await resultOf(async () => {
    const calls: string[] = []
    const startMs = Date.now()
    const note = (name: string): void => void calls.push(`${Date.now() - startMs} ${name}`)
    clearTimeout(setTimeout(note, 1, 'cleared'))
    clearTimeout(Number(setTimeout(note, 1, 'cleared by id')))
    clearImmediate(setImmediate(note, 'cleared immediate'))
    setTimeout(note, 1, 'closed').close()
    note(`hasRef ${setTimeout(note, 0, 'unreferenced').unref().hasRef()}`)
    setImmediate(note, 'immediate')
    const debounce = setTimeout(note, 100, 'debounce')
    const interval = setInterval(note, 70, 'interval')
    storage.run('context', () => setTimeout(() => note(`${storage.getStore()}`), 5))
    // More than the first sweep of cleared timers needs.
    for (let n = 0; n < 600; n++) clearTimeout(setTimeout(note, 50, 'cleared'))
    await delay(60)
    debounce.refresh()
    await delay(110)
    clearInterval(interval)
    debounce.refresh()
    await delay(110)
    clearTimeout(debounce.refresh())
    debounce.refresh()
    await delay(200)
    return calls
  })
  t.strictSame(calls, [
    ...['0 hasRef false', '0 immediate', '1 unreferenced', '5 context'],
    ...['70 interval', '140 interval', '160 debounce', '270 debounce'],
  ])
})

t.test('a loop that polls with setImmediate lets time pass', async (t) => {
  const { elapsedMs } = await simulate(quiet, async () => {
    for (const endMs = performance.now() + 20; performance.now() < endMs;) await immediate()
  })
  t.equal(Math.round(elapsedMs), 20)
})

t.test('ticks take no time', async (t) => {
  const { elapsedMs } = await simulate(quiet, async () => {
    for (let n = 0; n < 20; n++) await new Promise((resolve) => process.nextTick(resolve))
  })
  t.equal(elapsedMs, 0)
})

t.test('a rejection that is handled too late for Node fails the seed when it happens', async (t) => {
  const lost = new Error('lost')
  const failure = await failureOf(quiet, ({ start, sleep }) =>
    start('shop', async () => {
      process.on('unhandledRejection', () => process.exit(1))
      const sending = Promise.reject(lost)
      await sleep('1s')
      await sending.catch(() => {})
    }),
  )
  t.match(failure.message, /after 0\.0\d+ s of virtual time: unhandled rejection: lost\n\n/)
  t.equal(failure.cause, lost)
})

t.test("a scenario's timers end with it, and the test runner's stay real", async (t) => {
  let ticks = 0
  const { elapsedMs } = await simulate(quiet, async () => {
    t.setTimeout(20_000)
    setInterval(() => ticks++, 1000)
    await delay(30_500)
    setImmediate(() => ticks++)
    setTimeout(() => ticks++)
  })
  await delay(5)
  t.strictSame([elapsedMs, ticks], [30_500, 30])
})

t.test('fake timers are suspended during a seed', async (t) => {
  t.teardown(() => mock.timers.reset())
  mock.timers.enable({ apis: ['setTimeout', 'Date'] })
  const faked = setTimeout
  const year = await resultOf(
    () => new Promise((resolve) => setTimeout(() => resolve(new Date().getFullYear()), 500)),
  )
  t.equal(year, 2023)
  t.equal(setTimeout, faked)
})

t.test('an exception in a timer, a tick or a microtask fails the seed', async (t) => {
  const error = new Error('late')
  const fail = (): void => {
    throw error
  }
  for (const schedule of [
    () => setTimeout(fail, 10),
    () => process.nextTick(fail),
    () => queueMicrotask(fail),
  ]) {
    const { cause } = await failureOf(quiet, () => Promise.all([schedule(), delay(20)]))
    t.equal(cause, error)
  }
})

t.test('import() completes, and the state of a package does not shift the random numbers', async (t) => {
  const directory = t.testdir({
    node_modules: { ids: { 'index.mjs': 'let pool; export const id = () => (pool ??= Math.random())' } },
  })
  const draw = async (): Promise<unknown> => {
    const url = pathToFileURL(join(directory, 'node_modules/ids/index.mjs'))
    const { id } = (await import(url.href)) as { id: () => number }
    return [id(), Math.random(), saved.random(), saved.randomUUID(), crypto.randomUUID()]
  }
  t.strictSame(await resultOf(draw), await resultOf(draw))
  t.not(saved.randomUUID(), saved.randomUUID())
  t.ok(saved.now() > Date.parse('2025'))
})
