// @needs image root linux
// @slow runs the pods of the StatefulSet in namespaces
// @release
/** The life of a StatefulSet. The test acts as its controller, as the kubelet and as the cluster's DNS. */
import t from 'tap'
import { Client } from '../../client/client.ts'
import { whole } from '../support/whole.ts'
import { assembleImage } from './dockerfile.ts'
import { Host } from './host.ts'
import { Records, topic } from './records.ts'
import { dnsNameOf, Pods, resources, statefulSet } from './stateful-set.ts'
import { enterNamespaces } from './tools.ts'

const timeout = 600_000
t.setTimeout(timeout)
const skip = await enterNamespaces()

t.test(
  'the resources select the pods, and nothing makes a pod wait for the readiness of another',
  async (t) => {
    const { labels } = statefulSet.spec.template.metadata
    t.match(
      resources,
      whole([
        {
          kind: 'Service',
          metadata: { name: statefulSet.spec.serviceName },
          spec: { clusterIP: 'None', publishNotReadyAddresses: true, selector: labels },
        },
        { kind: 'Service', spec: { selector: labels, sessionAffinity: 'ClientIP' } },
        { kind: 'PodDisruptionBudget', spec: { maxUnavailable: 1, selector: { matchLabels: labels } } },
        { kind: 'ConfigMap' },
        { kind: 'StatefulSet', spec: { podManagementPolicy: 'Parallel', selector: { matchLabels: labels } } },
      ]),
    )
  },
)

t.test('no two pods share a machine', async (t) => {
  const { metadata, spec } = statefulSet.spec.template
  const term = { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: metadata.labels } }
  t.match(
    spec,
    whole({ affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } } }),
  )
})

t.test('the StatefulSet', { skip, timeout }, async (t) => {
  const host = await Host.open(t)
  const pods = new Pods(host, await assembleImage(host))
  const first = Array.from({ length: statefulSet.spec.replicas }, (_, ordinal) => ordinal)
  // One client lives through all changes of address.
  const sasl = { mechanism: 'SCRAM-SHA-512', username: 'admin', password: pods.secret } as const
  const records = new Records(t, `${dnsNameOf(0)}:9092`, 3, { sasl })
  const admin = records.client.admin()

  await t.test('pods are live and unready until their names resolve', async (t) => {
    for (const ordinal of first) pods.start(ordinal, 10 + ordinal)
    await pods.until('livenessProbe', ...first)
    await pods.get(0).until('it looks for the others', () => host.resolver.missed.includes(dnsNameOf(2)))
    for (const ordinal of first) t.equal(await pods.probe(ordinal, 'readinessProbe'), 503)
    pods.publish(...first)
    await pods.until('readinessProbe', ...first)
    await records.createTopic()
    await records.write('first')
    const metrics = (headers = {}) => fetch(`http://${dnsNameOf(1)}:8081/metrics`, { headers })
    t.equal((await metrics()).status, 401)
    t.equal((await metrics({ authorization: `Bearer ${pods.secret}` })).status, 200)
  })

  await t.test('a client needs a password, and the commands in a pod have one', async (t) => {
    await using stranger = new Client({ bootstrap: `${dnsNameOf(0)}:9092`, bootstrapTimeoutMs: 3000 })
    await t.rejects(stranger.admin().listTopics())
    await pods
      .get(0)
      .until('it reports the client', () => pods.get(0).output.includes('authentication.failed'))
    t.match(await pods.get(0).exec('lograft', 'cluster', 'status'), { code: 0, output: dnsNameOf(2) })
  })

  await t.test('a rolling update gives each pod a new address, which DNS learns late', async (t) => {
    for (const ordinal of first.toReversed()) {
      t.match(await pods.get(ordinal).stop(), { code: 0 })
      pods.start(ordinal, 20 + ordinal)
      await records.write(`without ${ordinal}`)
      await pods.until('livenessProbe', ordinal)
      const statuses = await Promise.all(first.map((one) => pods.probe(one, 'readinessProbe')))
      t.strictSame(
        statuses,
        first.map((one) => (one === ordinal ? 503 : 200)),
      )
      pods.publish(ordinal)
      await pods.until('readinessProbe', ordinal)
    }
    t.strictSame(await records.read(), records.written)
  })

  await t.test(
    'a pod that has lost its volume returns under its id, and can be relied on once it is ready',
    async (t) => {
      await pods.get(1).stop('SIGKILL')
      pods.deleteClaim(1)
      pods.start(1, 31)
      pods.publish(1)
      await pods.until('readinessProbe', 1)
      t.match(pods.get(1).output, 'disk.replaced')
      await pods.get(0).stop('SIGKILL')
      await records.write('on the new volume')
      t.strictSame(await records.read(), records.written)
      pods.start(0, 30)
      pods.publish(0)
      await pods.until('readinessProbe', 0)
    },
  )

  await t.test('a fourth pod joins with the same template, and takes replicas', async (t) => {
    pods.start(3, 33)
    await pods.until('livenessProbe', 3)
    pods.publish(3)
    await pods.until('readinessProbe', 3)
    await admin.alterPartitionReassignments([{ topic, partition: 0, replicas: [3, 1, 2] }])
    await admin.awaitReassignments([{ topic, partition: 0 }])
    await records.write('with four')
    t.strictSame(await records.read(), records.written)
  })

  await t.test('after all pods were killed, their names at first lead to each other', async (t) => {
    const all = [...first, 3]
    const before = all.map((ordinal) => Number(pods.get(ordinal).address.split('.').at(-1)))
    await Promise.all(all.map((ordinal) => pods.get(ordinal).stop('SIGKILL')))
    for (const ordinal of all) pods.start(ordinal, before[(ordinal + 1) % all.length] ?? 0)
    await pods.get(0).until('it reaches the wrong broker', () => pods.get(0).output.includes('peer.refused'))
    pods.publish(...all)
    await pods.until('readinessProbe', ...all)
    await records.write('after the cold start')
    t.strictSame(await records.read(), records.written)
    for (const ordinal of all) t.notMatch(pods.get(ordinal).output, /disk\.replaced|config\.ignored/)
  })

  await t.test('a rolling update gives a pod a second broker, which clients reach by its name', async (t) => {
    pods.edits.LOGRAFT_LOGRAFT_BROKERS = '2'
    t.match(await pods.get(0).stop(), { code: 0 })
    pods.start(0, 40)
    pods.publish(0)
    await pods.until('readinessProbe', 0)
    await admin.alterPartitionReassignments([{ topic, partition: 0, replicas: [1000, 1, 2] }])
    await admin.awaitReassignments([{ topic, partition: 0 }])
    const { brokers } = await admin.describeCluster()
    t.match(
      brokers.find(({ nodeId }) => nodeId === 1000),
      { host: dnsNameOf(0), port: 9094 },
    )
    await records.write('with two brokers in a pod')
    t.strictSame(await records.read(), records.written)
    t.match(await pods.get(0).stop(), { code: 0 })
  })
})
