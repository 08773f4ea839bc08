// @slow waits for real reassignments
/** A decommission that meets other commands and partitions that cannot move. */

import t from 'tap'
import { Client } from '../../../client/client.ts'
import { partitionsOf } from '../../../client/connection/metadata.ts'
import { errorCode } from '../../../src/base/error-codes.ts'
import { DescribeLogDirs } from '../../../src/protocol/apis/describe-log-dirs.ts'
import { rebalance } from '../../../src/tools/cli/rebalance/rebalance.ts'
import { RealTimeCluster } from '../../support/real-time-cluster.ts'
import { clusterFor } from '../../testkit/embedded/fixture.ts'
import { Interceptor } from '../interceptor.ts'

for (const leaving of [
  [4, 5],
  [1, 2],
]) {
  t.test(`brokers ${leaving.join(' and ')} can be decommissioned at the same time`, async (t) => {
    const brokers = await RealTimeCluster.start(t, 5)
    const staying = [1, 2, 3, 4, 5].filter((id) => !leaving.includes(id))
    const admin = brokers.client(...staying).admin({ timeoutMs: 40_000 })
    await admin.createTopics([{ name: 'orders', partitions: 10, replicationFactor: 3 }])
    await Promise.all(leaving.map((id) => admin.decommission(id)))
    for (const { replicas } of partitionsOf(await admin.describeTopics(['orders'])))
      t.strictSame(
        replicas.toSorted((a, b) => a - b),
        staying,
      )
  })
}

t.test('a decommission stops when replicas keep returning to its broker', async (t) => {
  const brokers = await RealTimeCluster.start(t, 4)
  const admin = brokers.client(1, 2).admin({ timeoutMs: 40_000 })
  await admin.createTopics([{ name: 'orders', partitions: 4, replicationFactor: 3 }])
  const outcomes = await Promise.allSettled([admin.decommission(3), admin.decommission(4)])
  const codes = outcomes.flatMap((one) => (one.status === 'rejected' ? [one.reason.code] : []))
  t.not(codes.length, 0, 'three replicas do not fit on two brokers')
  for (const code of codes) t.match(code, /^(REASSIGNMENT_IN_PROGRESS|INVALID_REPLICATION_FACTOR)$/)
})

t.test('a partition without a leader is left as it is, so that it can be repaired', async (t) => {
  const brokers = await RealTimeCluster.start(t, 4)
  const admin = brokers.client(1, 2, 3).admin()
  await admin.createTopics([{ name: 'single', partitions: 4, replicationFactor: 1 }])
  await brokers.stop(4)
  const partitions = async () => partitionsOf(await admin.describeTopics(['single']))
  await brokers.until(async () => (await partitions()).some(({ leader }) => leader < 0))
  await t.rejects(brokers.client(1, 2, 3).admin({ timeoutMs: 2_000 }).decommission(4), {
    code: 'LEADER_NOT_AVAILABLE',
    advice: /docs\/recovery\.md/,
  })
  t.strictSame(await admin.listPartitionReassignments(), [])
})

const withoutDisks = {
  'is denied': { errorCode: errorCode('CLUSTER_AUTHORIZATION_FAILED'), results: [] },
  'has no sizes of disks': { errorCode: 0, results: [{ errorCode: 0, logDir: '/data', topics: [] }] },
}
for (const [name, response] of Object.entries(withoutDisks)) {
  t.test(`rebalance and decommission work when DescribeLogDirs ${name}`, async (t) => {
    const { bootstrap } = await clusterFor(t, { nodes: 4 })
    const interceptor = new Interceptor()
    interceptor.on(DescribeLogDirs, async () => response)
    await using client = new Client({ bootstrap, transport: interceptor.transport })
    const admin = client.admin()
    await admin.createTopics([{ name: 'orders', partitions: 4, replicationFactor: 1 }])
    const observer = {
      planned: async () => {},
      progressed: async () => {},
      warn: (text: string) => t.fail(text),
    }
    const context = {
      client,
      clock: interceptor.transport.clock,
      signal: new AbortController().signal,
      observer,
    }
    t.match(
      await rebalance(context, {
        topic: ['orders'],
        replicationFactor: 3,
        concurrentMoves: 4,
        stallTimeout: 60,
      }),
      { moved: 4 },
    )
    await admin.decommission(4)
    for (const { replicas } of partitionsOf(await admin.describeTopics(['orders'])))
      t.strictSame(
        replicas.toSorted((a, b) => a - b),
        [1, 2, 3],
      )
  })
}
