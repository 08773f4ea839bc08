// @needs linux
// @slow starts brokers in processes of their own, and needs Linux
/** `lograft start --brokers` on one host, as an operator uses it. */
import { once } from 'node:events'
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { CertificateAuthority } from '../../support/certificates.ts'
import { newDirectory } from '../../support/directory.ts'
import { freePortsAt } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { commandsFor, jsonLines, lograft, start } from '../cli/executable.ts'
import { fillTopic, placements, probe, readAll, startHost, untilReady } from './fixture.ts'

const timeout = 300_000
t.setTimeout(timeout)
const options = { timeout, skip: process.platform !== 'linux' && 'platform: reads /proc' }

t.test('three brokers are one service', options, async (t) => {
  const dataDir = newDirectory(t)
  const port = (await freePortsAt([92, 93, 94, 1092, 1093, 1094])) * 1000 + 92
  const flags = ['--brokers', 3, '--data-dir', dataDir, '--port', port, '--http-port', 0]
  const host = startHost(t, ...flags)
  const { bootstrap, http, brokers = [] } = await host.ready()
  t.match(
    brokers,
    whole(
      [1, 1001, 2001].map((nodeId, slot) => ({
        nodeId,
        bootstrap: `127.0.0.1:${port + slot}`,
        peer: `127.0.0.1:${port + 1000 + slot}`,
      })),
    ),
  )
  t.equal(statSync(`${dataDir}/brokers/secret`).mode & 0o777, 0o600)
  await untilReady(http)

  await t.test('topics, groups and transactions work with the default replication factors', async (t) => {
    await fillTopic(bootstrap, 'orders', 6)
    await using client = new Client({ bootstrap })
    await client.admin().resetOffsets('readers', { topics: ['orders'], to: 'end' })
    const producer = client.producer({ transactionalId: 'writer' })
    await producer.transaction((transaction) =>
      transaction.send({ topic: 'orders', partition: 1, value: '6' }),
    )
    const placed = await placements(bootstrap)
    t.strictSame(placed.orders?.flat().sort(), [1, 1, 1001, 1001, 2001, 2001])
    t.strictSame(
      new Set(Object.values(placed).flatMap((topic) => topic.map(({ length }) => length))),
      new Set([1]),
    )
  })

  await t.test('one scrape and one log cover all brokers', async (t) => {
    const text = await (await fetch(`${http}/metrics`)).text()
    for (const { nodeId } of brokers) {
      t.match(text, `\nlograft_broker_up{broker="${nodeId}"} 1\n`)
      t.match(text, `\nlograft_partitions_led{broker="${nodeId}",topic="orders"} 2\n`)
      t.ok(host.lines.some((line) => line.includes(`"node":${nodeId},`)))
    }
    t.equal((await fetch(`${http}/console/`)).status, 200)
  })

  await t.test('a second host on the same directory fails, and disturbs nothing', async (t) => {
    const second = startHost(t, ...flags, '--port', 0)
    t.equal(await second.closed, 1)
    t.match(second.lines.at(-1), /is in use by another broker process/)
    t.strictSame(host.children.sort(), brokers.map(({ pid }) => pid).sort())
  })

  await t.test('a broker that hangs makes the host unready', async () => {
    process.kill(brokers[1]?.pid ?? NaN, 'SIGSTOP')
    await until('the probe fails', async () => (await probe(http))[1] === 'broker 1001: not responding')
  })

  await t.test('brokers that are killed are restarted on their ports', async (t) => {
    for (const { pid } of brokers) process.kill(pid, 'SIGKILL')
    await until('all have ended', () => host.events('host.broker.restarting').length >= 3)
    await untilReady(http)
    t.match(host.events('host.broker.restarting')[0]?.msg, /has failed: its process was ended by SIGKILL/)
    t.match(
      await (await fetch(`${http}/metrics`)).text(),
      '\nlograft_broker_restarts_total{broker="2001"} 1\n',
    )
    t.strictSame(await readAll(bootstrap, 'orders'), ['0', '1', '2', '3', '4', '5', '6'])
  })

  await t.test('no broker outlives kill -9 of the supervisor, not even one that hangs', async (t) => {
    process.kill(host.children[0] ?? NaN, 'SIGSTOP')
    t.equal(await host.stop('SIGKILL'), null)
  })

  await t.test(
    'it starts again on other ports, and a signal to all its processes stops it in order',
    async (t) => {
      const again = startHost(t, ...flags, '--port', 0)
      t.equal((await readAll((await again.ready()).bootstrap, 'orders')).length, 7)
      for (const pid of again.children) process.kill(pid, 'SIGHUP')
      t.equal(await again.stop('SIGHUP'), 0)
    },
  )

  await t.test('the offline commands cover all brokers', async (t) => {
    const verified = jsonLines(await lograft(['log', 'verify', dataDir, '--json']))
    t.match(verified, whole([{ findings: 0 }]))
    t.match(await lograft(['log', 'repair', dataDir, '--topic', 'orders']), {
      code: 0,
      stderr: /Checked 6 logs/,
    })
    const [plan] = jsonLines(await lograft(['cluster', 'recover', dataDir, '--dry-run', '--json']))
    t.strictSame([plan?.survivors, plan?.lostBrokers], [[1, 1001, 2001], []])
  })
})

t.test('a single broker grows, shrinks after draining, and grows again', options, async (t) => {
  const dataDir = newDirectory(t)
  const withBrokers = (count: number) =>
    startHost(
      t,
      '--brokers',
      count,
      '--data-dir',
      dataDir,
      '--port',
      0,
      '--no-http',
      '--permanent-exit-code',
      78,
    )
  let host = withBrokers(1)
  await fillTopic((await host.ready()).bootstrap, 'before', 2)
  t.equal(await host.stop(), 0)
  t.notOk(existsSync(`${dataDir}/brokers`))

  host = withBrokers(2)
  await fillTopic((await host.ready()).bootstrap, 'after', 4)
  t.equal(await host.stop(), 0)

  host = withBrokers(1)
  t.equal(await host.closed, 78)
  t.match(
    host.lines.at(-1),
    /broker 1001 holds replicas .* start with --brokers 2\. .*`lograft cluster drain 1001`/,
  )

  host = withBrokers(2)
  await commandsFor((await host.ready()).bootstrap).run('cluster', 'drain', '1001')
  t.equal(await host.stop(), 0)

  host = withBrokers(1)
  t.match((await host.ready()).brokers, whole([{ nodeId: 1 }]))
  t.equal(await host.stop(), 0)
  t.ok(existsSync(`${dataDir}/brokers/1001.removed`))

  host = withBrokers(1)
  const single = await host.ready()
  t.equal(single.brokers, undefined, 'without a supervisor again')
  t.strictSame(await readAll(single.bootstrap, 'after'), ['0', '1', '2', '3'])
  t.equal(await host.stop(), 0)

  host = withBrokers(2)
  const { bootstrap, brokers } = await host.ready()
  t.match(brokers, whole([{ nodeId: 1 }, { nodeId: 101_001 }]), 'a removed id is not used again')
  t.strictSame(await readAll(bootstrap, 'before'), ['0', '1'])
  await commandsFor(bootstrap).run('cluster', 'decommission', '101001')
  await until('it has left', () => host.events('host.broker.removed').length === 1)
  t.equal(host.children.length, 1)
  t.equal(await host.stop(), 0)
})

t.test('a port in use fails the whole start, and is named', options, async (t) => {
  const port = (await freePortsAt([92, 93, 1092, 1093])) * 1000 + 92
  const other = createServer().listen(port + 1, '127.0.0.1')
  t.teardown(() => void other.close())
  await once(other, 'listening')
  const host = startHost(t, '--brokers', 2, '--data-dir', newDirectory(t), '--port', port, '--no-http')
  t.equal(await host.closed, 1)
  t.match(
    host.lines.at(-1),
    `lograft: broker 1001: port ${port + 1} of 127.0.0.1 is in use by another program`,
  )
})

t.test(
  'every broker has the SASL_SSL listener of a settings file, also with a closed stdout',
  options,
  async (t) => {
    const directory = newDirectory(t)
    const port = (await freePortsAt([92, 93, 1092, 1093])) * 1000 + 92
    const { key, cert, ca } = new CertificateAuthority().issue()
    writeFileSync(`${directory}/broker.pem`, key + cert)
    const settings = [
      'lograft.brokers=2',
      `log.dirs=${directory}/data`,
      `listeners=SASL_SSL://127.0.0.1:${port}`,
      'security.inter.broker.protocol=SASL_SSL',
      'ssl.keystore.type=PEM',
      `ssl.keystore.location=${directory}/broker.pem`,
      'sasl.enabled.mechanisms=PLAIN',
      'listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_ada="secret";',
    ]
    writeFileSync(`${directory}/server.properties`, settings.join('\n'))
    const child = start(['start', '--config', `${directory}/server.properties`, '--no-http', '--json'])
    t.teardown(() => void child.kill('SIGKILL'))
    child.stdout?.destroy()
    child.stderr?.resume()
    await using client = new Client({
      bootstrap: `127.0.0.1:${port + 1}`,
      tls: { ca },
      sasl: { mechanism: 'PLAIN', username: 'ada', password: 'secret' },
    })
    const admin = client.admin({ timeoutMs: 90_000 })
    await admin.createTopics([{ name: 'orders', partitions: 2 }])
    const sent = await client
      .producer()
      .sendAll([0, 1].map((partition) => ({ topic: 'orders', partition, value: '' })))
    t.equal(sent.length, 2)
    const children = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').trim().split(' ')
    t.equal(children.length, 2)
    child.kill('SIGTERM')
    t.strictSame(await once(child, 'close'), [0, null])
  },
)
