// @slow starts threads
import { execFileSync } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import t from 'tap'
import { nodeWorld } from '../../../src/io/node-world.ts'
import type { Threads } from '../../../src/io/world.ts'
import { StoreSession, storeTimeoutMs } from '../../../src/remote/stores/store-session.ts'
import { ThreadedDirectoryStore } from '../../../src/remote/stores/threaded-directory-store.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'
import { newDirectory } from '../../support/directory.ts'
import { fails, read, text } from './contract.ts'

const world = nodeWorld()

function open(root: string, threads = world.threads as Threads, { clock } = world): StoreSession {
  const store = new ThreadedDirectoryStore({ ...world, clock }, threads, 'file:///tier', root)
  return new StoreSession(store, clock, () => store.close())
}

t.test(
  'reads that hang hold neither the event loop, nor the thread pool, nor an upload',
  { skip: process.platform === 'win32' && 'platform: no named pipes in directories' },
  async (t) => {
    const root = newDirectory(t)
    const store = open(root)
    t.teardown(() => store.close())
    // Opening a pipe blocks until it has a writer.
    execFileSync('mkfifo', [`${root}/hung`])
    const hung = Promise.allSettled(Array.from({ length: 8 }, () => read(store, 'hung', 0, 1)))
    await store.put('a/b', text('01', '23'))
    t.equal((await stat(`${root}/a/b`)).size, 4)
    const writer = openSync(`${root}/hung`, 'r+')
    await hung
    closeSync(writer)
    t.equal(await read(store, 'a/b', 1, 9), '123')
  },
)

t.test('a large object and a fault arrive unchanged', async (t) => {
  const root = newDirectory(t)
  const store = open(root)
  t.teardown(() => store.close())
  const parts = [1, 3_000_000, 0, 1_194_303, 5].map((size) => world.random.bytes(size))
  await store.put('large', parts)
  t.ok(readFileSync(`${root}/large`).equals(Buffer.concat(parts)))
  await t.rejects(read(store, 'absent', 0, 1), fails('missing', /get file:\/\/\/tier\/absent: ENOENT/))
  await t.rejects(store.put('large/below', []), fails('refused', /EEXIST|ENOTDIR/))
})

t.test('retries do not queue up behind a call that has timed out', async (t) => {
  const clock = new VirtualClock()
  let calls = 0
  const run = () => new Promise<never>(() => calls++)
  const store = open('/tier', { create: () => ({ run, abort() {}, close() {} }) }, { ...world, clock })
  const outcomes = [t.rejects(store.remove(['a']), fails('unavailable', /no result within 120 s/))]
  await clock.advance(storeTimeoutMs)
  outcomes.push(t.rejects(store.remove(['a']), fails('unavailable', /does not respond/)))
  await clock.advance(1)
  await Promise.all(outcomes)
  t.equal(calls, 1)
})

t.test('without threads, the event loop makes the calls', async (t) => {
  const store = open(newDirectory(t), { create: () => ({ run: async () => null, abort() {}, close() {} }) })
  await store.put('a', text('01'))
  t.equal(await read(store, 'a', 0, 9), '01')
  await store.remove(['a'])
  t.same((await store.list('')).objects, [])
})
