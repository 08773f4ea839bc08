// @slow runs clusters of broker processes
import { existsSync } from 'node:fs'
import { createServer } from 'node:net'
import { createInterface } from 'node:readline'
import t, { type Test } from 'tap'
import { Client } from '../../../../client/client.ts'
import { freePort } from '../../../support/ports.ts'
import { until } from '../../../support/until.ts'
import { whole } from '../../../support/whole.ts'
import { lograft, outcomeOf, start } from '../executable.ts'

t.setTimeout(300_000)

interface Broker {
  readonly nodeId: number
  readonly pid: number
  readonly http: string
}

interface Ready {
  readonly bootstrap: string
  readonly dataDir: string
  readonly brokers: readonly [Broker, Broker, Broker]
}

const anyPorts = ['--port', '0', '--http-port', '0']

function dev(t: Test, ...flags: string[]) {
  const child = start(['dev', ...anyPorts, ...flags])
  t.teardown(() => void child.kill())
  // This resolves when no broker has stderr open any more.
  const outcome = outcomeOf(child)
  const lines = createInterface({ input: child.stdout! })[Symbol.asyncIterator]()
  const nextLine = async (): Promise<string> => {
    const { done, value } = await lines.next()
    if (done) throw new Error(`lograft dev has ended: ${(await outcome).stderr}`)
    return value
  }
  return { child, outcome, nextLine, nextEvent: async <T>() => JSON.parse(await nextLine()) as T }
}

async function valuesOf({ bootstrap }: Ready): Promise<string[]> {
  await using client = new Client({ bootstrap: bootstrap.split(',') })
  const values: string[] = []
  for await (const { value } of client.consumer({ topics: ['orders'], from: 'beginning', stopAtEnd: true }))
    values.push(String(value))
  return values.sort()
}

t.test('a killed broker fails over and comes back, and the data outlasts the cluster', async (t) => {
  const directory = t.testdir({
    'shop.yaml': `
      schemas: [{ subject: notes-value, schema: string }]
      topics: [{ name: orders, partitions: 3, records: [{ value: seed }] }]`,
  })
  const flags = ['--data-dir', `${directory}/data`, '--file', `${directory}/shop.yaml`, '--json']
  const first = dev(t, '--nodes', '3', '--restart-delay', '2s', '--set', 'num.partitions=2', ...flags)
  const ready = await first.nextEvent<Ready>()
  const [one, two] = ready.brokers
  const client = new Client({ bootstrap: ready.bootstrap.split(',') })
  t.teardown(() => client.close({ timeoutMs: 0 }))
  t.match(
    await client.admin().createTopics([{ name: 'other' }]),
    whole([{ partitions: 2, replicationFactor: 3 }]),
  )
  t.match(await lograft(['dev', ...anyPorts, ...flags]), { code: 1, stderr: /in use/ })

  process.kill(one.pid, 'SIGKILL')
  t.match(await first.nextEvent(), { event: 'down', nodeId: 1, reason: /SIGKILL/, restartDelayMs: 2000 })
  await client
    .producer()
    .sendAll([0, 1, 2].map((partition) => ({ topic: 'orders', partition, value: 'new' })))
  t.same(await (await fetch(`${two.http}/subjects`)).json(), ['notes-value'])
  const back = await first.nextEvent<Broker>()
  t.match(back, { event: 'restarted', nodeId: 1, http: one.http })
  t.not(back.pid, one.pid)
  await until('broker 1 has caught up', async () => (await fetch(`${one.http}/health/ready`)).ok)
  first.child.kill('SIGINT')
  t.match(await first.outcome, { code: 0 })

  t.match(await lograft(['dev', '-n', '2', ...anyPorts, ...flags]), { code: 1, stderr: /use --nodes 3/ })
  const second = dev(t, ...flags)
  t.same(await valuesOf(await second.nextEvent()), ['new', 'new', 'new', 'seed'], 'on new ports')
  second.child.kill('SIGKILL')
  t.match(await second.outcome, { code: null }, 'the brokers end with a killed supervisor')
})

t.test('it says where the console is and how to kill a broker, and deletes its temporary data', async (t) => {
  const { child, outcome, nextLine } = dev(t, '-n', '3')
  let screen = ''
  while (!screen.includes('kill -9')) screen += `${await nextLine()}\n`
  const [, url = '', dataDir = '', pid] =
    /^console +(\S+)\ndata +(.*), deleted.*kill -9 (\d+)/ms.exec(screen) ?? []
  t.match(screen, new RegExp(`^3 +${pid} `, 'm'))
  t.equal((await fetch(url)).status, 200)
  t.ok(existsSync(dataDir))
  child.kill('SIGTERM')
  t.match(await outcome, { code: 0 })
  t.notOk(existsSync(dataDir))
})

t.test('a failed start names its cause, and leaves no broker behind', async (t) => {
  const port = await freePort()
  const server = createServer().listen(port, '127.0.0.1')
  t.teardown(() => void server.close())
  const directory = t.testdir({
    'wide.yaml': 'topics: [{ name: a, replicationFactor: 2 }]',
    'typo.yaml': 'topcs: []',
    single: { 'identity.json': '{}' },
    kafka: { 'broker-1': { 'meta.properties': '' } },
  })
  for (const [flags, code, stderr] of [
    [['--port', `${port}`], 1, `broker 1: port ${port} of 127.0.0.1 is in use`],
    [['--port', '65535', '--nodes', '2'], 2, 'would need port 65536'],
    [['--file', `${directory}/wide.yaml`], 2, 'wide.yaml, line 1'],
    [['--file', `${directory}/typo.yaml`], 2, 'topcs'],
    [['--set', 'node.id=7'], 2, 'chooses node.id itself'],
    [['--data-dir', `${directory}/single`], 1, 'holds the data of lograft start'],
    [['--data-dir', `${directory}/kafka`], 1, 'broker-1 was not created by lograft dev'],
  ] as const)
    t.match(await lograft(['dev', ...anyPorts, ...flags]), { code, stdout: '', stderr })
})
