// @slow
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { mock } from 'node:test'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { BroadcastChannel, Worker } from 'node:worker_threads'
import { gunzipSync } from 'node:zlib'
import t, { type Test } from 'tap'
import { leastLoaded } from '../../src/broker/partitions/validation-threads.ts'
import { threadFile } from '../../src/io/package-files.ts'
import { WorkerThread } from '../../src/io/worker-thread.ts'
import { until } from '../support/until.ts'
import { whole } from '../support/whole.ts'

const file = threadFile('records/recompression-thread.ts')

function programFile(t: Test, source: string): URL {
  const program = `import { serveThread } from '${threadFile('io/serve-thread.ts').href}'\n${source}`
  return pathToFileURL(`${t.testdir({ 'program.mjs': program })}/program.mjs`)
}

t.test('a thread without work does not keep the process alive', async (t) => {
  const source = fileURLToPath(new URL('../../src/io/worker-thread.ts', import.meta.url))
  const program = `
    import { WorkerThread } from ${JSON.stringify(source)}
    const thread = new WorkerThread(new URL(${JSON.stringify(file)}), 'test')
    new WorkerThread(new URL(${JSON.stringify(file)}), 'unused').start()
    const compression = { codec: 'gzip', level: undefined }
    const outcome = await thread.run({ records: new Uint8Array(61), compression, expandedBytesMax: 1 }, [])
    console.log(Object.keys(outcome).join())`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], {
    timeout: 60_000,
  })
  t.equal(stdout, 'records\n')
})

t.test('a thread that fails is replaced, unless it has never answered', async (t) => {
  const failures: Error[] = []
  const start = () => new WorkerThread<object, object>(file, 'test', (error) => failures.push(error))
  const task = { records: new Uint8Array(61), compression: { codec: 'none' }, expandedBytesMax: 1 }
  const thread = start()
  t.ok(await thread.run(task, []))
  t.same(await Promise.all([thread.run({}, []), thread.run(task, [])]), [null, null])
  t.ok(await thread.run(task, []))
  thread.close()
  const broken = start()
  t.same([await broken.run({}, []), await broken.run(task, []), broken.load], [null, null, Infinity])
  t.match(failures, { length: 2, 0: TypeError })
})

t.test('closeWhenIdle releases the callers, and does not interrupt a task', async (t) => {
  const program = `serveThread((name, respond) => {
    new BroadcastChannel(name).postMessage('completed')
    respond(true)
  })`
  const thread = new WorkerThread(programFile(t, program), 'test')
  const channel = new BroadcastChannel('second')
  t.teardown(() => channel.close())
  const outcomes = Promise.all([thread.run('first', []), thread.run('second', [])])
  thread.closeWhenIdle()
  t.same([await outcomes, thread.load], [[null, null], Infinity])
  t.match(await once(channel, 'message'), whole([{ data: 'completed' }]))
})

t.test('an outcome reaches its own task, also out of order or repeated', async (t) => {
  const program = `const responses = []
  serveThread((n, respond) => {
    responses.unshift(() => respond(n * 10))
    if (n > 1) for (const send of responses) send()
  })`
  const thread = new WorkerThread(programFile(t, program), 'test')
  t.teardown(() => thread.close())
  t.strictSame(await Promise.all([1, 2, 3].map((n) => thread.run(n, []))), [10, 20, 30])
  t.equal(thread.load, 0)
})

t.test('a thread that cannot start is reported once, with the cause', async (t) => {
  const failures: string[] = []
  for (const program of [threadFile('missing.ts'), programFile(t, "throw 'broken'")]) {
    const thread = new WorkerThread(program, 'test', ({ message }) => failures.push(message))
    t.strictSame([await thread.run(1, []), await thread.run(2, []), thread.load], [null, null, Infinity])
  }
  t.match(failures, whole([/missing.ts is missing/, /^broken$/]))
})

t.test('a thread that is late gets no tasks until it has started', async (t) => {
  const program = `new BroadcastChannel('gate').addEventListener(
    'message', () => serveThread((n, respond) => respond(n * 10)), { once: true })`
  const failures: string[] = []
  const thread = new WorkerThread(programFile(t, program), 'test', ({ message }) => failures.push(message), 1)
  const gate = new BroadcastChannel('gate')
  t.teardown(() => gate.close())
  t.teardown(() => thread.close())
  t.strictSame([await thread.run(1, []), await thread.run(2, [])], [null, null])
  await until('the start', async () => {
    gate.postMessage('open')
    return (await thread.run(3, [])) === 30
  })
  t.match(failures, whole([/has not started within/]))
})

t.test('after one thread is late, the next batch does not wait for another', async (t) => {
  const program = programFile(t, 'setInterval(() => {}, 1000)')
  let failures = 0
  const threads = [1, 2].map(() => new WorkerThread<object, never>(program, 'test', () => failures++, 1))
  for (const thread of threads) t.teardown(() => thread.close())
  for (let batches = 0; batches < 2; batches++)
    t.equal(
      await leastLoaded(threads).run({ records: new Uint8Array(), batches: [], workBytesMax: 0 }, []),
      null,
    )
  t.equal(failures, 1)
})

t.test('a blocked event loop does not make a thread late', async (t) => {
  const program = programFile(
    t,
    `import { writeFileSync } from 'node:fs'
    serveThread((n, respond) => respond(n * 10))
    writeFileSync(new URL('started', import.meta.url), '')`,
  )
  const startMsMax = 80
  const thread = new WorkerThread(program, 'test', (error) => t.error(error), startMsMax)
  t.teardown(() => thread.close())
  const outcome = thread.run(1, [])
  const blockedAt = performance.now()
  const blocks = (ms: number) => performance.now() < blockedAt + ms
  while (blocks(startMsMax) || (blocks(60_000) && !existsSync(new URL('started', program))));
  t.equal(await outcome, 10)
})

t.test('fake timers do not make a thread late', async (t) => {
  const thread = new WorkerThread(programFile(t, 'serveThread((n, respond) => respond(n * 10))'), 'test')
  t.teardown(() => thread.close())
  mock.timers.enable()
  syncBuiltinESMExports()
  const outcome = thread.run(1, [])
  mock.timers.tick(60_000)
  mock.timers.reset()
  syncBuiltinESMExports()
  t.equal(await outcome, 10)
})

t.test("an application can run the client's compression thread as a plain worker", async (t) => {
  const worker = new Worker(new URL(import.meta.resolve('lograft/client/compression-thread')))
  t.teardown(() => worker.terminate())
  worker.postMessage({ codec: 'gzip', level: undefined, bytes: new Uint8Array(Buffer.from('text')) })
  const [{ bytes }] = await once(worker, 'message')
  t.equal(String(gunzipSync(bytes)), 'text')
})
