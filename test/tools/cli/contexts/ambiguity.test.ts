import { once } from 'node:events'
import { cpSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { basename } from 'node:path'
import { pipeline } from 'node:stream'
import { createServer as createTlsServer } from 'node:tls'
import t from 'tap'
import { refuseAmbiguous } from '../../../../src/tools/cli/contexts/ambiguity.ts'
import { runVariables } from '../../../../src/tools/cli/contexts/cluster-choice.ts'
import { ContextDirectory } from '../../../../src/tools/cli/contexts/directory.ts'
import { clusterTargets, registryTargets } from '../../../../src/tools/cli/contexts/target-kinds.ts'
import { newDirectory } from '../../../support/directory.ts'
import { freePort } from '../../../support/ports.ts'
import { clientFor, clusterFor } from '../../../testkit/embedded/fixture.ts'

async function startOne() {
  const cluster = await clusterFor(t, { http: true, topics: [{ name: 'orders' }] })
  return { brokers: cluster.bootstrap.join(), registry: `${cluster.brokers[0]?.http}` }
}

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1').unref(), 'listening')
  t.teardown(() => void server.close())
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Returns a second address of a server. */
const forward = (address: string) =>
  listen(
    createServer((socket) =>
      pipeline(
        socket.unref(),
        connect(Number(address.split(':').at(-1)), '127.0.0.1').unref(),
        socket,
        () => {},
      ),
    ),
  )

function withContext(text: string) {
  const environment = { XDG_CONFIG_HOME: newDirectory(t) }
  const contexts = new ContextDirectory(environment)
  contexts.write('dev', text)
  contexts.use('dev')
  return environment
}

const [shared, local] = [await startOne(), await startOne()]
const closed = `127.0.0.1:${await freePort()}`
const exported = { KAFKA_BROKERS: shared.brokers, SCHEMA_REGISTRY_URL: shared.registry }
const checkCluster = (atDefault: string, more = {}, timeoutMs = 60_000) =>
  refuseAmbiguous(clusterTargets(atDefault, timeoutMs), { ...exported, ...more })
const checkRegistry = (atDefault: string, more = {}, timeoutMs = 60_000) =>
  refuseAmbiguous(registryTargets(atDefault, timeoutMs), { ...exported, ...more })

t.test('a different target at the default address refuses the change, and both are named', async (t) => {
  await t.rejects(checkCluster(local.brokers), {
    message: `is a different cluster. Choose one with --bootstrap ${shared.brokers} or --bootstrap ${local.brokers}`,
  })
  await t.rejects(checkRegistry(local.registry), {
    message: `is a different registry. Choose one with --registry ${shared.registry} or --registry ${local.registry}`,
  })
})

t.test('one target under two addresses is accepted', async (t) => {
  const alias = await forward(shared.brokers)
  await t.resolves(checkCluster(alias, withContext(`bootstrap.servers=${alias}`)))
  await t.resolves(checkRegistry(`http://${await forward(shared.registry)}`))
})

t.test('clusters with the same id differ by their topics', async (t) => {
  const empty = await clusterFor(t, { http: false })
  for (const atDefault of [local.brokers, empty.bootstrap.join()]) {
    const kind = clusterTargets(atDefault, 60_000)
    const identify = async (address: string) => ({
      ...(await kind.identify(address, null)),
      clusterId: 'fixed',
    })
    await t.rejects(refuseAmbiguous({ ...kind, identify }, exported), /is a different cluster/)
  }
})

t.test('a copy of a running cluster is a different one', async (t) => {
  const [dataDir, copied] = [newDirectory(t), newDirectory(t)]
  await using original = await clusterFor(t, { dataDir, http: false, topics: [{ name: 'orders' }] })
  await clientFor(t, original).producer().send({ topic: 'payments', value: 'a' })
  cpSync(dataDir, copied, { recursive: true, filter: (path) => !/lock|\.tmp$/.test(basename(path)) })
  await using copy = await clusterFor(t, { dataDir: copied, http: false })
  await t.rejects(
    checkCluster(copy.bootstrap.join(), { KAFKA_BROKERS: original.bootstrap.join() }),
    /is a different cluster/,
  )
})

t.test('one cluster with two listeners is accepted', async (t) => {
  const [inner, outer] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`]
  const cluster = await clusterFor(t, {
    http: false,
    settings: {
      listeners: `IN://${inner},OUT://${outer}`,
      'listener.security.protocol.map': 'IN:PLAINTEXT,OUT:PLAINTEXT',
    },
  })
  const check = () => checkCluster(cluster.bootstrap.join(), { KAFKA_BROKERS: outer })
  await t.resolves(check())
  await clientFor(t, cluster).producer().send({ topic: 'orders', value: 'a' })
  await t.resolves(check())
})

t.test('what a command could not use at the default address does not count', async (t) => {
  const secured = await clusterFor(t, {
    settings: {
      listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
      'sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.sasl_plaintext.plain.sasl.jaas.config':
        'org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="secret";',
    },
  })
  const web = await listen(createHttpServer((_, response) => response.end('<html>')))
  const addresses = { closed, web, tls: await listen(createTlsServer()), sasl: secured.bootstrap.join() }
  for (const [name, address] of Object.entries(addresses)) await t.resolves(checkCluster(address), name)
  for (const address of [closed, web]) await t.resolves(checkRegistry(`http://${address}`))
  const silent = await listen(createServer((socket) => socket.unref()))
  await t.resolves(checkCluster(silent, {}, 20))
  await t.resolves(checkRegistry(`http://${silent}`, {}, 20))
})

t.test('a context counts unless it is known to be the same cluster', async (t) => {
  const check = (address: string) => checkCluster(closed, withContext(`bootstrap.servers=${address}`))
  await t.rejects(check(local.brokers), { message: `context dev (${local.brokers}) is a different cluster` })
  await t.rejects(check(closed), /may be a different cluster.* or --context dev/)
  await t.rejects(check(`${closed}\nmisspelt=1`), /line 2.* may be a different cluster/)
  await t.resolves(check(shared.brokers))
  await t.resolves(checkCluster(closed, { LOGRAFT_CONTEXT: 'missing' }))
})

t.test("a context's credentials go only to its own address", async (t) => {
  const seen = new Set<string>()
  const server = createHttpServer(({ url = '', headers }, response) => {
    seen.add(`${url.split('/')[1]} ${headers.authorization ?? 'anonymous'}`)
    response.end('[]')
  })
  const url = `http://${await listen(server)}`
  const context = withContext(
    `bootstrap.servers=${closed}\nschema.registry.url=${url}/own\nbearer.auth.token=secret`,
  )
  await t.rejects(
    checkRegistry(`${url}/default`, { ...context, SCHEMA_REGISTRY_URL: `${url}/variable` }),
    /may be a different registry/,
  )
  t.strictSame([...seen].sort(), ['default anonymous', 'own Bearer secret', 'variable anonymous'])
})

t.test('lograft run vouches for its addresses and those of enclosing runs, and for no other', async (t) => {
  const outer = runVariables(`${shared.brokers},${closed}`, shared.registry, {})
  const nested = {
    ...runVariables(closed, '', outer),
    ...exported,
    ...withContext(`bootstrap.servers=${local.brokers}`),
  }
  await t.resolves(checkCluster(local.brokers, nested))
  await t.resolves(checkRegistry(local.registry, nested))
  const overridden = { ...runVariables(local.brokers, '', {}), ...exported }
  await t.resolves(checkCluster(closed, overridden))
  await t.rejects(checkCluster(local.brokers, overridden), /is a different cluster/)
})
