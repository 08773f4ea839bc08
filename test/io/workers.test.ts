import t, { type Test } from 'tap'
import { nodeWorld } from '../../src/io/node-world.ts'
import { queuedTasksMax, type TaskFailed, Workers } from '../../src/io/workers.ts'
import { whole } from '../support/whole.ts'
import { sampleProgram as program, SampleError } from './sample-tasks.ts'

const reasonOf = (task: Promise<unknown>) => task.catch((error: TaskFailed) => error.reason)

function start(t: Test, world: ConstructorParameters<typeof Workers>[0] = nodeWorld()): Workers {
  const workers = new Workers(world)
  t.teardown(() => workers.close())
  return workers
}

t.test('tasks run on a thread, and their errors keep class and fields', async (t) => {
  const workers = start(t)
  t.not(await workers.run(program, 'threadId', null), 0)
  const bytes = new Uint8Array(100_000).fill(7, 0, 1)
  t.equal((await workers.run(program, 'reverse', bytes, [bytes.buffer])).bytes.at(-1), 7)
  t.equal(bytes.length, 0, 'the input was moved')
  const error = await workers.run(program, 'refuse', 422).catch((error: unknown) => error)
  t.ok(error instanceof SampleError)
  t.match(error, { status: 422, message: 'status 422' })
  await t.rejects(workers.run(program, 'bug', null), { message: 'a bug', stack: /sample-tasks/ })
})

t.test('tasks run inline in a world without threads, and when the program is missing', async (t) => {
  t.equal(await start(t, { clock: nodeWorld().clock }).run(program, 'threadId', null), 0)
  t.equal(await start(t).run({ ...program, path: 'missing.ts' }, 'threadId', null), 0)
})

t.test('a program that cannot load on its thread runs inline, with one warning', async (t) => {
  const events: object[] = []
  const workers = start(
    t,
    nodeWorld((event) => events.push(event)),
  )
  const unloadable = { ...program, path: '../test/io/unloadable-tasks.ts' }
  for (let tasks = 0; tasks < 2; tasks++) t.equal(await workers.run(unloadable, 'threadId', null), 0)
  t.match(events, whole([{ event: 'thread.failed', message: /sample.*a package is missing/ }]))
})

t.test('a task that ends its thread or times out fails alone', async (t) => {
  const workers = start(t)
  const impatient = { ...program, timeoutMs: 60_000 }
  const [crash, next] = [workers.run(impatient, 'exit', null), workers.run(impatient, 'threadId', null)]
  t.equal(await reasonOf(crash), 'crashed')
  t.not(await next, 0)
  impatient.timeoutMs = 10
  t.equal(await reasonOf(workers.run(impatient, 'block', null)), 'timeout')
  impatient.timeoutMs = 60_000
  t.not(await workers.run(impatient, 'threadId', null), 0)
})

t.test('the queue is bounded, and closing fails what waits in it', async (t) => {
  const workers = start(t)
  const queued = Array.from({ length: queuedTasksMax }, () => reasonOf(workers.run(program, 'block', null)))
  t.equal(await reasonOf(workers.run(program, 'threadId', null)), 'busy')
  workers.close()
  t.same(new Set(await Promise.all(queued)), new Set(['closed']))
})
