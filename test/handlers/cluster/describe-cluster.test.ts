import t from 'tap'
import { DescribeCluster } from '../../../src/protocol/apis/describe-cluster.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { whole } from '../../support/whole.ts'
import { startCluster } from '../cluster-fixture.ts'
import { outcome, startNode } from '../node-fixture.ts'

const { node } = await startNode(t)

t.test('DescribeCluster names the brokers, and rejects other types of endpoints', async (t) => {
  const ask = (endpointType: number) =>
    node.ask(DescribeCluster, { includeClusterAuthorizedOperations: true, endpointType })
  const { clusterId } = node.broker
  t.match(
    await ask(1),
    whole({ errorCode: 0, clusterId, controllerId: 1, brokers: [{ brokerId: 1, port: 9092 }] }),
  )
  t.equal(outcome('', await ask(2)), ': MISMATCHED_ENDPOINT_TYPE')
  t.equal(outcome('', await ask(3)), ': UNSUPPORTED_ENDPOINT_TYPE')
})

t.test('unreachable brokers are left out, also as the controller', async (t) => {
  const cluster = startCluster({})
  const named = async () => {
    const fields = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false }
    const metadata = await cluster.ask(Metadata, { topics: [], allowAutoTopicCreation: false, ...fields })
    const described = await cluster.ask(DescribeCluster, { includeClusterAuthorizedOperations: false })
    t.strictSame(
      described.brokers.map(({ brokerId }) => brokerId),
      metadata.brokers.map(({ nodeId }) => nodeId),
    )
    t.equal(described.controllerId, metadata.controllerId)
    return [
      metadata.controllerId,
      ...metadata.brokers.map(({ nodeId, host, rack }) => `${nodeId} ${host} ${rack}`),
    ]
  }
  t.strictSame(await named(), [2, '1 1.example rack 1', '2 2.example rack 2', '4 4.example rack 4'])
  cluster.down.add(2)
  t.strictSame(await named(), [-1, '1 1.example rack 1', '4 4.example rack 4'])
})

t.test('on request, unreachable brokers are listed as fenced', async (t) => {
  const request = { includeClusterAuthorizedOperations: false, includeFencedBrokers: true }
  const { brokers } = await startCluster({}).ask(DescribeCluster, request, 2)
  t.same(
    brokers.map(({ brokerId, isFenced }) => `${brokerId} ${isFenced}`),
    ['1 false', '2 false', '3 true', '4 false'],
  )
})
