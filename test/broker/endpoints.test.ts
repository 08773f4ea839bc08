/** The addresses in responses, with several listeners. */
import t from 'tap'
import { errorName } from '../../src/base/error-codes.ts'
import { endpointOf } from '../../src/broker/endpoints.ts'
import { NodeNet } from '../../src/io/node-net.ts'
import type { RunningBroker } from '../../src/main.ts'
import { CreateTopics } from '../../src/protocol/apis/create-topics.ts'
import { DescribeCluster } from '../../src/protocol/apis/describe-cluster.ts'
import { DescribeConfigs } from '../../src/protocol/apis/describe-configs.ts'
import { Fetch } from '../../src/protocol/apis/fetch.ts'
import { FindCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import { Metadata } from '../../src/protocol/apis/metadata.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { zeroUuid } from '../../src/protocol/notation.ts'
import { batchOf } from '../handlers/fixture.ts'
import { bootstrapOf, start } from '../security/tls/fixture.ts'
import { Client } from '../server/fixture.ts'
import { NodeClient } from '../support/node.ts'
import { freePorts } from '../support/ports.ts'
import { whole } from '../support/whole.ts'

async function askUntil<R>(ask: () => Promise<R>, isDone: (response: R) => boolean): Promise<R> {
  for (const deadlineMs = Date.now() + 60_000; ;) {
    const response = await ask()
    if (isDone(response) || Date.now() > deadlineMs) return response
  }
}

t.test('responses have the addresses of the listener that was asked', async (t) => {
  const [port = 0] = await freePorts(1)
  const voters = [{ id: 1, host: '127.0.0.1', port }]
  const run = async (nodeId: number, names: string[]) => {
    const settings = {
      listeners: names.map((name) => `${name}://127.0.0.1:0`).join(),
      'advertised.listeners': names.map((name) => `${name}://${name}-${nodeId}.test:9092`).join(),
      'listener.security.protocol.map': 'A:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT',
      'listener.name.b.ssl.key.password': 'key-secret',
      'offsets.topic.num.partitions': 2,
      'default.replication.factor': 1,
      'controlled.shutdown.timeout.ms': 100,
    }
    return (await start(t, settings, { nodeId, voters, peerPort: nodeId === 1 ? null : 0 })).broker
  }
  const connect = async (broker: RunningBroker, name: string) => {
    const port = Number(bootstrapOf(broker, name).split(':')[1])
    const connection = await new NodeNet().connect({ host: '127.0.0.1', port, timeoutMs: 5000 })
    t.teardown(() => connection.destroy())
    return new NodeClient(new Client(connection))
  }
  const first = await run(1, ['A', 'B'])
  const second = await run(2, ['C', 'A', 'B'])
  t.match(second.listeners[2], { name: 'B', protocol: 'PLAINTEXT', advertised: 'b-2.test:9092' })
  t.equal(second.bootstrap, bootstrapOf(second, 'C'))
  const assignments = [{ partitionIndex: 0, brokerIds: [1] }]
  const { topics } = await (await connect(first, 'A')).ask(CreateTopics, {
    topics: [{ name: 'first', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }],
    timeoutMs: 30_000,
  })
  const topicId = topics[0]?.topicId ?? zeroUuid
  const hosts = (nodes: readonly { host: string }[]) => nodes.map(({ host }) => host)
  const metadata = { topics: [{ name: 'first', topicId: zeroUuid }] }
  const produce = {
    acks: 1,
    timeoutMs: 1000,
    transactionalId: null,
    topicData: [{ name: 'first', partitionData: [{ index: 0, records: [batchOf(['x'])] }] }],
  }
  const fetch = {
    maxWaitMs: 0,
    minBytes: 0,
    topics: [{ topicId, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }],
  }
  const groups = { keyType: 0, coordinatorKeys: ['a', 'b'] }

  for (const name of ['a', 'b']) {
    const client = await connect(second, name.toUpperCase())
    const both = [`${name}-1.test`, `${name}-2.test`]
    // The second broker learns of the topic and its leader a moment after the first.
    await askUntil(
      () => client.ask(Metadata, { ...metadata, allowAutoTopicCreation: false }),
      ({ topics }) => topics[0]?.partitions[0]?.leaderId === 1,
    )
    t.strictSame(hosts((await client.ask(Metadata, metadata)).brokers), both)
    t.strictSame(
      hosts((await client.ask(DescribeCluster, { includeClusterAuthorizedOperations: false })).brokers),
      both,
    )
    t.strictSame(hosts((await client.ask(Produce, produce, 12)).nodeEndpoints), both.slice(0, 1))
    t.strictSame(hosts((await client.ask(Fetch, fetch, 16)).nodeEndpoints), both.slice(0, 1))
    const found = await askUntil(
      () => client.ask(FindCoordinator, groups, 4),
      ({ coordinators }) => !hosts(coordinators).includes(''),
    )
    t.strictSame(hosts(found.coordinators).sort(), both)
  }

  const lonely = await connect(second, 'C')
  const response = await lonely.ask(Metadata, metadata)
  t.strictSame([hosts(response.brokers), response.controllerId], [['c-2.test'], 2])
  t.match(response.topics[0]?.partitions, whole([{ leaderId: -1, offlineReplicas: [1] }]))
  const errorAt = async (version: number) =>
    errorName((await lonely.ask(Metadata, metadata, version)).topics[0]?.partitions[0]?.errorCode ?? 0)
  t.strictSame([await errorAt(6), await errorAt(5)], ['LISTENER_NOT_FOUND', 'LEADER_NOT_AVAILABLE'])
  t.strictSame((await lonely.ask(Produce, produce, 12)).nodeEndpoints, [])
  const { coordinators } = await lonely.ask(FindCoordinator, groups, 4)
  t.strictSame(coordinators.map(({ errorCode }) => errorName(errorCode)).sort(), [
    'COORDINATOR_NOT_AVAILABLE',
    'NONE',
  ])

  const configurationKeys = ['advertised.listeners', 'listener.name.b.ssl.key.password']
  const { results } = await lonely.ask(DescribeConfigs, {
    resources: [{ resourceType: 4, resourceName: '2', configurationKeys }],
    includeSynonyms: true,
  })
  t.match(
    results[0]?.configs,
    whole([
      { value: 'C://c-2.test:9092,A://a-2.test:9092,B://b-2.test:9092' },
      { value: null, isSensitive: true },
    ]),
  )
  t.notMatch(JSON.stringify(results), /key-secret/)
})

t.test(
  'a broker of an earlier release, or with a single listener, serves the primary PLAINTEXT listener',
  async (t) => {
    const listener = (name: string, protocol: 'PLAINTEXT' | 'SSL') => ({
      name,
      protocol,
      host: name,
      port: 1,
    })
    const brokers = new Map([
      [2, { host: 'old', port: 1 }],
      [3, { host: 'single', port: 1, endpoints: [listener('OTHER', 'PLAINTEXT')] }],
      [4, { host: 'secured', port: 1, endpoints: [listener('OTHER', 'SSL')] }],
    ])
    const several = [
      listener('SSL', 'SSL'),
      listener('INSIDE', 'PLAINTEXT'),
      listener('OUTSIDE', 'PLAINTEXT'),
    ]
    const hostsFor = (name: string, advertised = several) =>
      [1, 2, 3, 4].map(
        (id) => endpointOf({ nodeId: 1, advertised, image: { brokers } }, id, name)?.host ?? null,
      )
    t.strictSame(hostsFor('INSIDE'), ['INSIDE', 'old', null, null])
    t.strictSame(hostsFor('OUTSIDE'), ['OUTSIDE', null, null, null])
    t.strictSame(hostsFor('SSL'), ['SSL', null, null, null])
    t.strictSame(hostsFor('INSIDE', several.slice(1, 2)), ['INSIDE', 'old', 'single', null])
    t.strictSame(hostsFor('HTTP'), ['INSIDE', 'old', 'single', 'secured'], 'the gateway reaches every broker')
  },
)
