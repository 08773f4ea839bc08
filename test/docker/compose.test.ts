// @needs debian stores image compose root linux
// @slow runs the services of compose.yaml in namespaces
// @release
/** docker/compose.yaml as Docker Compose reads it. Its services run with that configuration, but without an engine. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import t from 'tap'
import { parse } from 'yaml'
import { nodeWorld } from '../../src/io/node-world.ts'
import { openS3Store } from '../../src/remote/stores/s3/open-s3.ts'
import { isolatedAwsEnv } from '../support/s3-servers.ts'
import { whole } from '../support/whole.ts'
import { Container, type Image } from './container.ts'
import { assembleImage, baseImage } from './dockerfile.ts'
import { Host } from './host.ts'
import { Records, topic } from './records.ts'
import { composeProgram, enterNamespaces, weedProgram } from './tools.ts'

interface Service {
  readonly build?: { readonly context: string; readonly dockerfile: string }
  readonly hostname?: string
  readonly entrypoint: readonly string[] | null
  readonly healthcheck?: { readonly test: readonly string[] }
  readonly command: readonly string[] | null
  readonly environment?: Record<string, string>
  readonly ports: readonly { readonly host_ip: string; readonly published: string; readonly target: number }[]
  readonly volumes: readonly { readonly type: string; readonly source: string; readonly target: string }[]
}

const timeout = 600_000
t.setTimeout(timeout)
const skip = await enterNamespaces(composeProgram, '/usr/bin/prometheus', '/usr/bin/kcat', weedProgram)

const brokerNames = ['lograft-1', 'lograft-2', 'lograft-3']

t.test('compose.yaml', { skip, timeout }, async (t) => {
  const host = await Host.open(t)
  const configOf = (flags: readonly string[], env = {}): Record<string, Service> => {
    const words = ['-f', 'docker/compose.yaml', ...flags, 'config', '--format', 'json']
    return JSON.parse(
      execFileSync(composeProgram, words, { env: { HOME: host.directory(), ...env }, encoding: 'utf8' }),
    ).services
  }
  const services = configOf(['--profile', 'monitoring', '--profile', 'tiered'], { LOGRAFT_TIERED: 'true' })
  const serviceOf = (name: string): Service => services[name] as Service
  const image = await assembleImage(host)
  const volumes = new Map<string, string>()
  const up = (name: string, n: number, of: Image = image): Container => {
    const { hostname = name, command, environment: env = {} } = serviceOf(name)
    const mounts = serviceOf(name).volumes.map(({ type, source, target }) => {
      if (type === 'bind') return { source, target }
      volumes.set(source, volumes.get(source) ?? host.directory(1000))
      return { source: volumes.get(source) ?? '', target, isWritable: true }
    })
    host.resolver.addresses.set(name, host.address(n))
    return new Container(host, of, {
      hostname,
      address: host.address(n),
      args: command ?? undefined,
      env,
      mounts,
    })
  }
  for (const [name, { ports }] of Object.entries(services))
    for (const { host_ip, published, target } of ports)
      await host.publish({ host: host_ip, port: Number(published) }, { name, port: target })
  const records = new Records(t, '127.0.0.1:19092')
  const brokers: Container[] = []

  await t.test('Compose accepts it, and every port is published on loopback', async (t) => {
    t.strictSame(Object.keys(configOf([])), brokerNames, 'the profiles are off by default')
    t.match(configOf([])['lograft-1']?.environment, { LOGRAFT_REMOTE_LOG_STORAGE_SYSTEM_ENABLE: 'false' })
    t.strictSame(
      new Set(Object.values(services).flatMap(({ ports }) => ports.map((port) => port.host_ip))),
      new Set(['127.0.0.1']),
    )
    t.strictSame(serviceOf('lograft-1').build, { context: process.cwd(), dockerfile: 'docker/Dockerfile' })
    t.match(
      configOf([], { LOGRAFT_BIND: '192.0.2.1', LOGRAFT_HOST: 'kafka.test' })['lograft-2'],
      whole({
        environment: { LOGRAFT_ADVERTISED_LISTENERS: 'HOST://kafka.test:29092' },
        ports: [{ host_ip: '192.0.2.1' }, { host_ip: '127.0.0.1' }],
      }),
    )
  })

  await t.test('the S3 server becomes healthy', async () => {
    const { entrypoint, healthcheck } = serviceOf('s3')
    const base = baseImage(host)
    const programs = [
      { source: weedProgram, target: '/opt/weed' },
      { source: host.directory(), target: '/tmp', isWritable: true },
    ]
    const s3 = up('s3', 22, {
      ...base,
      mounts: [...base.mounts, ...programs],
      env: { PATH: `/opt:${base.env.PATH}` },
      entrypoint: entrypoint ?? [],
      healthcheck: ['sh', '-c', healthcheck?.test[1] ?? ''],
    })
    await s3.until('it is healthy', async () => (await s3.checkHealth()).code === 0)
  })

  await t.test('the first broker is unhealthy until the names of the others resolve', async (t) => {
    const first = up('lograft-1', 11)
    await first.until('it looks for the others', () => host.resolver.missed.includes('lograft-3'))
    t.match(await first.checkHealth(), { code: 1, output: /starting/ })
    brokers.push(first, up('lograft-2', 12), up('lograft-3', 13))
    for (const broker of brokers) await broker.untilReady()
    t.match(await first.checkHealth(), { code: 0 })
    for (const { output } of brokers) t.notMatch(output, 'config.ignored')
  })

  await t.test('every broker writes to the bucket', async (t) => {
    const env = { ...isolatedAwsEnv, ...serviceOf('s3').environment }
    const store = openS3Store(nodeWorld(), 's3://lograft', 'http://127.0.0.1:8333', { env })
    t.teardown(() => store.close())
    const markers = async () => (await store.list('')).objects.filter(({ key }) => key.includes('/brokers/'))
    await brokers[0]?.until('all have left their marker', async () => (await markers()).length === 3)
  })

  await t.test(
    'clients on the host and in another container each get addresses that they can reach',
    async (t) => {
      await records.createTopic()
      await records.write('from the host')
      const kcat = async (...args: string[]) =>
        (
          await new Container(host, baseImage(host), {
            address: host.address(20),
            args: ['kcat', '-b', 'lograft-1:9092', ...args],
          }).ended
        ).output
      t.strictSame(
        (await kcat('-L')).match(/at \S+/g)?.sort(),
        brokerNames.map((name) => `at ${name}:9092`),
      )
      t.strictSame((await kcat('-C', '-t', topic, '-e', '-q')).trim().split('\n').sort(), records.written)
      t.equal((await fetch('http://127.0.0.1:28081/console/')).status, 200)
    },
  )

  await t.test(
    'Prometheus scrapes all brokers and loads the alerts, and Grafana is pointed at it',
    async (t) => {
      const prometheus = up('prometheus', 21, { ...baseImage(host), entrypoint: ['prometheus'] })
      const api = (path: string) =>
        fetch(`http://127.0.0.1:9090/api/v1/${path}`).then(
          (response) => response.text(),
          () => '',
        )
      await prometheus.until('all targets are up', async () =>
        (await api('query?query=sum(up{job="lograft"})')).includes('"3"'),
      )
      t.match(await api('rules'), 'LograftBrokerDown')
      await prometheus.stop()

      const grafana = serviceOf('grafana')
      const provisioned = (kind: string) =>
        parse(
          readFileSync(
            grafana.volumes.find(({ target }) => dirname(target) === `/etc/grafana/provisioning/${kind}`)
              ?.source ?? '',
            'utf8',
          ),
        )
      t.equal(
        provisioned('datasources').datasources[0].url,
        `http://prometheus:${serviceOf('prometheus').ports[0]?.target}`,
      )
      const dashboard = grafana.volumes.find(({ source }) => source.endsWith('.json'))?.target ?? ''
      t.equal(provisioned('dashboards').providers[0].options.path, dirname(dashboard))
      t.equal(grafana.environment?.GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH, dashboard)
    },
  )

  // Docker forwards the name of a stopped container to the host's DNS server, which may not respond.
  await t.test("a broker returns at a new address while lookups of a stopped one's name hang", async (t) => {
    const [first, second, third] = brokers as [Container, Container, Container]
    host.resolver.addresses.delete('lograft-3')
    host.resolver.silent.add('lograft-3')
    host.resolver.missed.length = 0
    t.match(await third.stop(), { code: 0 })
    await first.until('lookups hang', () => host.resolver.missed.length >= 4)
    await second.stop('SIGKILL')
    await up('lograft-2', 13).untilReady()
    await records.write('with two brokers')
    t.equal(await first.probe('/health/ready'), 200)
    t.strictSame(await records.read(), records.written)
  })
})
