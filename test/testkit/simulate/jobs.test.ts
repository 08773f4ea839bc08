/** Tests simulated programs that do one task and end, such as a database migration. `start` must wait for that end. */
import t from 'tap'
import { type ProgramOptions, simulate } from '../../../src/testkit/simulate/testing.ts'
import { whole } from '../../support/whole.ts'
import { failureOf, quiet } from './failures.ts'
import { project } from './project.ts'

const work = 'const work = async () => { await new Promise((resolve) => setTimeout(resolve, 2000)) }'
const helpers = `const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms))
  let polls = 0; const poll = () => { if (++polls === 3) process.exit(0) }`
const path = project(t, {
  'node_modules/tool/exits.js': `${work}; work().then(() => process.exit(0))`,
  'node_modules/tool/ends.js': `${work}; exports.version = 1; work()`,
  'node_modules/tool/callbacks.js': 'setTimeout(() => setTimeout(() => process.exit(), 1000), 1000)',
  'node_modules/tool/fails.js': `${work}; work().then(() => process.exit(1))`,
  'node_modules/tool/index.js': `${work}; exports.run = () => void work()
    exports.poll = async () => { for (;;) await work() }`,
  'node_modules/tool/library.js': `${work}; exports.work = work`,
  'node_modules/tool/subscriber.js': `${work}; require('bus').subscribe(() => work().then(require('bus').done))`,
  'node_modules/tool/loop.js': 'setInterval(() => {}, 1000)',
  'relay.cjs': 'let polls = 0; setInterval(() => ++polls === 3 && process.exit(0), 1000)',
  'chain.cjs': `${helpers}; const next = () => { poll(); setTimeout(() => next(), 900 + polls) }; setTimeout(next, 900)`,
  'sleeps.cjs': `${helpers}; setTimeout(async () => { for (;;) { poll(); await sleep(1000) } }, 1000)`,
  'refresh.cjs': `${helpers}; const timer = setTimeout(() => { poll(); timer.refresh() }, 1000)`,
  'late.cjs': `${helpers}; setTimeout(() => setInterval(poll, 700), 1000)`,
  'steps.cjs': `${helpers}; setTimeout(async () => { await sleep(500); await sleep(500); process.exit(0) }, 1000)`,
  'batches.cjs': `${helpers}; setTimeout(async () => { for (const ms of [9, 9, 9]) await sleep(ms) }, 1000)`,
  'retries.mjs': `${helpers}; for (const ms of [1, 1, 1]) await sleep(ms); setTimeout(() => process.exit(0), 1000)`,
  'signals.cjs':
    "process.on('SIGTERM', () => process.exit(0)); setTimeout(() => process.kill(process.pid), 3000)",
  'graceful.cjs': `${work}; exports.work = work; exports.quit = () => void setTimeout(() => process.exit(0))
    process.on('SIGTERM', exports.quit)`,
  'wrapper.cjs': "require('tool').run()",
  'exporter.cjs': "exports.tool = require('tool'); exports.tool.run()",
  'own.mjs': `${work}; await work(); globalThis.isDone = true`,
  'timer.cjs': 'setTimeout(() => process.exit(0), 2000)',
  'poller.cjs': "require('tool').poll()",
  'closes.cjs':
    "const server = require('http').createServer().listen(80); setTimeout(() => server.close(), 6000)",
})

function outcomeOf(entry: string, options?: ProgramOptions, strict = true) {
  const faults = [{ kind: 'crash', instance: 'job', atMs: 9000, forMs: 1 }] as const
  return simulate({ ...quiet, faults, strict, timeLimit: '100s' }, async ({ start, sleep }) => {
    const startMs = Date.now()
    const job = await start('job', path(entry), options)
    const waitedSeconds = Math.floor((Date.now() - startMs) / 1000)
    await sleep('9s')
    return { waitedSeconds, starts: job.starts, isRunning: job.isRunning }
  })
}

t.test('start waits for a job, and neither its exit nor a later crash repeats it', async (t) => {
  const done = { waitedSeconds: 2, starts: 1, isRunning: false }
  const tools = ['exits', 'ends', 'callbacks'].map((name) => `node_modules/tool/${name}.js`)
  for (const entry of [...tools, 'wrapper.cjs', 'own.mjs'])
    t.strictSame((await outcomeOf(entry)).value, done, entry)
  t.strictSame((await outcomeOf('exporter.cjs')).value, { ...done, isRunning: true })
  t.strictSame((await outcomeOf('wrapper.cjs', {}, false)).value, { ...done, isRunning: true })
  t.strictSame((await outcomeOf('node_modules/tool/ends.js', {}, false)).value, done)
  t.strictSame((await outcomeOf('timer.cjs')).value, { ...done, waitedSeconds: 0 })
  t.strictSame((await outcomeOf('timer.cjs', { ready: 'exit' })).value, done)
})

t.test('a job that fails fails the seed', async (t) => {
  const { message } = await failureOf(quiet, ({ start }) => start('job', path('node_modules/tool/fails.js')))
  t.match(message, "instance 'job' did not start: process.exit(1) was called")
})

t.test('a loop inside a package becomes ready, with a warning', async (t) => {
  const { value, warnings } = await outcomeOf('poller.cjs')
  t.match(value, { waitedSeconds: 5, starts: 2 })
  t.match(warnings, whole([/counts as ready, although its packages are still working/]))
})

t.test('in a strict run, a service with nothing left to do exits and is restarted', async (t) => {
  const { value } = await simulate({ ...quiet, strict: true }, async ({ start, sleep }) => {
    const service = await start('service', path('closes.cjs'))
    await sleep('9s')
    return service.starts
  })
  t.equal(value, 2)
})

t.test('call reaches a job that has ended', async (t) => {
  const { value } = await simulate(quiet, async ({ start }) =>
    (await start('job', path('own.mjs'), { ready: 'exit' })).call(() => Reflect.get(globalThis, 'isDone')),
  )
  t.equal(value, true)
})

interface Worker {
  work(): Promise<void>
  quit(): void
}

t.test('a service that neither listens nor consumes is restarted after an exit with 0', async (t) => {
  const { value, warnings } = await simulate(quiet, async ({ start, sleep }) => {
    const polling = await start('polling', path('relay.cjs'))
    const signaling = await start('signaling', path('signals.cjs'))
    const called = await start<Worker>('called', path('graceful.cjs'))
    await called.call((app) => app.quit())
    await sleep('5s')
    return [polling, signaling, called].map(({ starts }) => starts)
  })
  t.strictSame(value, [2, 2, 2])
  t.match(
    warnings,
    whole(
      ['called', 'polling', 'signaling'].map(
        (name) => `'${name}' has exited with 0 after it was ready, and is restarted`,
      ),
    ),
  )
  t.match(
    (await outcomeOf('timer.cjs')).warnings,
    whole([/has exited with 0 after it was ready, and stays down/]),
  )
})

t.test('a program that repeats a timer after it is ready is a service', async (t) => {
  const services = ['chain.cjs', 'sleeps.cjs', 'refresh.cjs', 'late.cjs']
  const entries = [...services, 'steps.cjs', 'retries.mjs']
  const { value } = await simulate(quiet, async ({ start, sleep }) => {
    const programs = await Promise.all(entries.map((entry, at) => start(`program-${at}`, path(entry))))
    await sleep('6s')
    return entries.filter((_, at) => programs[at]?.starts !== 1)
  })
  t.strictSame(value, services)
})

t.test('a job that looks like a poller is told the risk, and a cure that works', async (t) => {
  const { warnings } = await outcomeOf('chain.cjs')
  t.match(warnings, whole([/If it is a job, it repeats its work.*Pass ready: 'exit' for a job/]))
  const { value } = await simulate(quiet, async ({ start, sleep }) => {
    const job = await start('job', path('chain.cjs'), { ready: 'exit' })
    await sleep('6s')
    return job.starts
  })
  t.equal(value, 1)
})

t.test('a job whose loop of sleeps ends by itself stays down', async (t) => {
  t.match((await outcomeOf('batches.cjs')).value, { starts: 1, isRunning: false })
})

t.test('a call of a stopped program waits for its restart', async (t) => {
  const { value } = await simulate(quiet, async ({ start }) => {
    const program = await start<Worker>('program', path('graceful.cjs'))
    await program.stop()
    await Promise.all([program.call((app) => app.work()), program.restart()])
    return program.starts
  })
  t.equal(value, 2)
})

t.test('a package stays up if the scenario can give it work', async (t) => {
  const { value } = await simulate(quiet, async ({ start, sleep }) => {
    let [publish, handled] = [(): void => {}, 0]
    const bus = { subscribe: (listener: () => void) => (publish = listener), done: () => handled++ }
    const subscriber = await start('subscriber', path('node_modules/tool/subscriber.js'), {
      modules: { bus },
    })
    const library = await start<Worker>('library', path('node_modules/tool/library.js'))
    await sleep('5s')
    const areRunning = [subscriber.isRunning, library.isRunning]
    publish()
    await library.call((app) => app.work())
    await sleep('1s')
    return { areRunning, handled }
  })
  t.strictSame(value, { areRunning: [true, true], handled: 1 })
})

t.test('waits for loops leave time for the scenario, and a restart does not wait again', async (t) => {
  const { value } = await simulate({ ...quiet, timeLimit: '100s' }, async ({ start }) => {
    const startMs = Date.now()
    for (const name of 'abcde') await (await start(name, path('node_modules/tool/loop.js'))).restart()
    return Date.now() - startMs
  })
  t.ok(value < 36_000, `${value} ms`)
})
