import type { Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { whole } from '../../support/whole.ts'
import { openTab, type TaskContext } from './context.ts'

export function clusterTasks(t: Test, context: TaskContext): void {
  t.test('the overview shows health, and charts that follow the traffic', async (t) => {
    const tab = await openTab(t, context)
    await tab.go('overview')
    await tab.sees('Healthy')
    t.match(await tab.stat('Topics'), /^2,00\d incl\. internal$/)
    const producer = context.client.producer()
    const legend = (chart: string) =>
      tab.page.getByRole('region', { name: chart, exact: true }).locator('.legend b').first()
    let isShown = false
    const shown = Promise.all([
      ...['Throughput', 'Records', 'Produce latency', 'Lag'].map((chart) =>
        legend(chart).filter({ hasText: /[1-9]/ }).waitFor(),
      ),
      tab.rows('Busiest topics', 'tenant-0004.events'),
    ]).finally(() => {
      isShown = true
    })
    while (!isShown) await producer.send({ topic: 'tenant-0004.events', value: 'traffic' })
    await shown
    t.equal(await tab.page.locator('.chart canvas').count(), 4)
    await tab.rows('Groups with the most lag', 'analytics')
  })

  t.test('the cluster page lists a page of partitions, and filters them', async (t) => {
    const tab = await openTab(t, context)
    await tab.go('cluster')
    t.equal((await tab.rows('Leaders and followers', 'Leader')).length, 20)
    await tab.fill({ 'Filter by topic': 'tenant-1234' })
    t.match(
      await tab.rows('Leaders and followers', 'tenant-1234'),
      whole([['tenant-1234.events', '0', 'Leader', '1']]),
    )
  })

  t.test('a full broker is named, with the command that frees its largest topic', async (t) => {
    await using cluster = await startCluster({ http: true })
    await using client = new Client({ bootstrap: cluster.bootstrap })
    await client.admin().createTopics([{ name: 'orders', partitions: 1 }])
    const producer = client.producer()
    // A topic gets no command if it is smaller than the missing 32 MiB and the space that the logs have claimed.
    for (let n = 0; n < 46; n++) await producer.send({ topic: 'orders', value: 'x'.repeat(900_000) })
    cluster.faults.fillDisk()
    const tab = await openTab(t, { ...context, url: cluster.brokers[0]?.http ?? '' })
    await tab.go('overview')
    await tab.sees('Out of disk space: broker 1')
    await tab.link('Show').click()
    t.match(
      await tab.rows('Largest topics of broker 1'),
      whole([['orders', /MiB/, `lograft topic empty orders --bootstrap ${cluster.bootstrap.join()}`]]),
    )
  })

  t.test('the cluster page shows a failover, and the return of the broker', async (t) => {
    const cluster = await startCluster({ nodes: 3, http: true, topics: ['orders'] })
    t.teardown(() => cluster.stop())
    const leader = await cluster.leader('orders')
    const tab = await openTab(t, {
      ...context,
      url: cluster.brokers.find((one) => one !== leader)?.http ?? '',
    })
    const roleOfLeader = async (shown: RegExp) =>
      (await tab.rows('Leaders and followers', shown))[0]?.[leader.nodeId + 1]
    await tab.go('cluster')
    t.equal(await roleOfLeader(/Follower.*Follower/), 'Leader')
    await leader.kill()
    t.equal(await roleOfLeader(/Down.*Leader|Leader.*Down/), 'Down')
    await leader.restart()
    t.match(await roleOfLeader(/Follower.*Follower/), /Follower|Leader/)
  })

  t.test('a lost broker shows in the overview, the topics, their quorums and the cluster', async (t) => {
    const cluster = await startCluster({
      nodes: 3,
      http: true,
      topics: ['orders'],
      settings: { 'lograft.election.timeout.ms': 1500 },
    })
    t.teardown(() => cluster.stop())
    const leader = await cluster.leader('orders')
    const tab = await openTab(t, { ...context, url: leader.http ?? '' })
    await tab.go('topics/orders?tab=partitions')
    await tab.rows('Partitions', /leader.*in sync.*in sync/)
    await cluster.brokers.find((broker) => broker !== leader)?.kill()
    await tab.go('overview')
    await tab.sees('1 broker cannot be reached')
    await tab.page.locator('.notice p', { hasText: 'out of sync' }).getByRole('link').click()
    await tab.rows('Topics', '1 under-replicated')
    await tab.link('Cluster').click()
    await tab.sees('Unreachable')
    await tab.sees('The balancer is off')
    const quorum = await tab.rows('Quorum of the controllers')
    t.equal(quorum.length, 3)
    t.equal(quorum.find(([, role]) => role?.includes('Unreachable'))?.at(-1), '–', 'its lag is unknown')
  })
}
