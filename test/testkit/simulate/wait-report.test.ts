// @slow
import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { whole } from '../../support/whole.ts'
import { failureOf, quiet } from './failures.ts'

const options = { ...quiet, topics: ['orders'], timeLimit: '20s' } as const
const never = new Promise<void>(() => {})

const consume = (groupId: string, handler: () => Promise<void> | void): void =>
  void new Client({ bootstrap: 'kafka:9092' })
    .consumer({ topics: ['orders'], groupId, from: 'beginning' })
    .run(handler)

/** The lines of source code under a heading of the report. */
function codeUnder(heading: string, message: string): string[] {
  const [, entries = ''] = new RegExp(`^${heading}.*\n((?: .*\n)*)`, 'm').exec(message) ?? []
  return entries.match(/(?<=^ {6})[^;\n]+/gm) ?? []
}

t.test('a hang names the state of each instance, and the line at which it waits', async (t) => {
  async function migrate(): Promise<void> {
    await delay(5000)
    await never
  }
  const { message } = await failureOf(options, async ({ start }) => {
    await start('idle', () => consume('idle', () => {}))
    const gone = await start('gone', () => {})
    gone.crash()
    await start('shop', migrate)
  })
  t.strictSame(codeUnder('The scenario has been waiting', message), ["await start('shop', migrate)"])
  t.strictSame(codeUnder("Instance 'shop' is starting", message), ['await never'])
  t.match(message, /for 15\.000 s at .*migrate.*wait-report\.test\.[jt]s:\d+/)
  t.match(message, "Instance 'idle' is running, and no wait was found in its code.\nInstance 'gone' is down.")
  t.notMatch(message, 'lifeSignal')
})

t.test('a wait that times out names a handler that has returned a promise without awaiting it', async (t) => {
  function handle(): Promise<void> {
    return new Promise(() => {})
  }
  const { message } = await failureOf(options, async ({ cluster, start }) => {
    await start('billing', () => consume('billing', handle))
    await new Client({ bootstrap: cluster.bootstrap }).producer().send({ topic: 'orders', value: 'book' })
    await cluster.settled({ groups: ['billing'] })
  })
  t.match(message, 'settled timed out')
  t.match(codeUnder("Instance 'billing' is running", message), whole([/^return new Promise/]))
})

t.test('the report shows where a crash has interrupted the holder of a lock', async (t) => {
  const { message } = await failureOf(options, async ({ start, sleep }) => {
    let unlocked = Promise.resolve()
    async function transact(): Promise<void> {
      await unlocked
      await delay(100)
    }
    const shop = await start('shop', () => {
      unlocked = transact()
    })
    await sleep(50)
    await shop.restart()
    await delay(5000, null, { signal: AbortSignal.timeout(1000) })
  })
  t.strictSame(codeUnder("Instance 'shop' is running", message), ['await unlocked'])
  t.strictSame(codeUnder("Crashes have interrupted instance 'shop'", message), ['await delay(100)'])
  t.match(message, 'when lifeSignal() aborts')
})

t.test('other failures have no such report', async (t) => {
  const { message } = await failureOf(options, async ({ start }) => {
    await start('shop', () => {})
    throw new Error('wrong total')
  })
  t.notMatch(message, 'Instance')
})
