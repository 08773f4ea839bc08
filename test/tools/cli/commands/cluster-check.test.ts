// @slow starts the command line many times

import { readFileSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { Client } from '../../../../client/client.ts'
import { startCluster } from '../../../../src/testkit/embedded/embedded.ts'
import { until } from '../../../support/until.ts'
import { whole } from '../../../support/whole.ts'
import { lograft } from '../executable.ts'

t.test('cluster status --check and the metrics agree on what is unhealthy', async (t) => {
  await using cluster = await startCluster({ nodes: 3, http: true })
  const [one, two, three] = cluster.brokers
  await using client = new Client({ bootstrap: one!.bootstrap })
  const status = (...flags: string[]) =>
    lograft(['cluster', 'status', '--bootstrap', one!.bootstrap, ...flags])
  const untilGauges = (expected: string) =>
    until(`the gauges are ${expected}`, async () => {
      const text = await (await fetch(`${one!.http}/metrics`)).text()
      const gauges = ['leaderless', 'under_replicated', 'under_min_insync']
      return `${gauges.map((name) => text.match(`\nlograft_partitions_${name} (\\d+)`)?.[1])}` === expected
    })
  t.match(await status('--check'), { code: 0, stderr: '' })
  await three!.stop()
  t.match(
    await status('--check'),
    { code: 1, stderr: /not healthy: broker 3 is down/ },
    'without any replica',
  )
  await three!.restart()

  const admin = client.admin()
  await admin.createTopics([
    { name: 'orders', partitions: 2, replicationFactor: 3 },
    { name: 'strict', partitions: 1, replicationFactor: 2, configs: { 'min.insync.replicas': '3' } },
  ])
  await untilGauges('0,0,1')
  const below = await status('--check', '--json')
  t.match(below, { code: 1, stderr: /1 partition below min\.insync\.replicas/ })
  t.match(JSON.parse(below.stdout), whole({ isHealthy: false, underMinInSync: [{ topic: 'strict' }] }))
  t.match(await status(), { code: 0, stdout: /partitions below min\.insync\.replicas\n.*\nstrict/ })
  await admin.deleteTopics(['strict'])
  t.match(await status('--check'), { code: 0 })

  await three!.stop()
  await untilGauges('0,2,0')
  t.match(await status('--check'), { code: 1, stderr: /2 partitions under-replicated/ })
  await two!.stop()
  await untilGauges('2,0,0')
  t.match(await status('--check'), { code: 1, stderr: /no controller.*2 partitions without a leader/ })
})

t.test('cluster status --check fails if it gets no report on something that it checks', async (t) => {
  await using cluster = await startCluster({ topics: ['orders'] })
  const status = (...flags: string[]) =>
    lograft(['cluster', 'status', '--bootstrap', cluster.bootstrap.join(), ...flags])
  for (const [api, stderr] of [
    ['DescribeQuorum', /not healthy: no report of the controller quorum\n/],
    ['DescribeConfigs', /not healthy: no report of the configs of 1 topic\n/],
  ] as const) {
    const fault = cluster.faults.failRequests({ api, error: 'REQUEST_TIMED_OUT' })
    t.match(await status('--check', '--json'), { code: 1, stdout: /"isHealthy":false/, stderr })
    await fault.undo()
  }
  t.match(await status('--check'), { code: 0 })
})

t.test('cluster status --check names a controller that has no vote yet', async (t) => {
  await using cluster = await startCluster({ nodes: 3 })
  const [one, , three] = cluster.brokers
  await using client = new Client({ bootstrap: one!.bootstrap })
  const admin = client.admin()
  const check = () => lograft(['cluster', 'status', '--check', '--bootstrap', one!.bootstrap])
  const setControllers = (ids: string) =>
    admin.alterConfigs({ type: 'broker', name: '' }, { 'lograft.controllers': ids })
  const untilVoters = (count: number) =>
    until(`${count} brokers vote`, async () => (await admin.describeQuorum()).voters.length === count)
  await setControllers('1')
  await untilVoters(1)
  t.match(await check(), { code: 0 }, 'other observers are no problem')
  await three!.stop()
  await setControllers('1,2,3')
  await untilVoters(2)
  t.match(await check(), { code: 1, stderr: /controller 3 has no vote yet/ })
})

t.test('cluster status --check, the readiness probe and a metric name a full disk', async (t) => {
  await using cluster = await startCluster({ nodes: 3, http: true })
  const [one, two] = cluster.brokers
  const status = () => lograft(['cluster', 'status', '--check', '--bootstrap', one!.bootstrap])
  const get = async (path: string) => await (await fetch(`${two!.http}${path}`)).text()
  t.match(await get('/metrics'), /\nlograft_disk_out_of_space 0/)
  cluster.faults.fillDisk({ broker: 2 })
  await until('the probe names it', async () => /out of disk space/.test(await get('/health/ready')))
  t.match(await get('/metrics'), /\nlograft_disk_out_of_space 1/)
  t.match(await status(), {
    code: 1,
    stdout: /OUT OF DISK SPACE: broker 2/,
    stderr: /not healthy: broker 2 is out of disk space/,
  })
})

t.test('cluster status and a metric name a partition without a majority that has disk space', async (t) => {
  await using cluster = await startCluster({
    nodes: 3,
    http: true,
    topics: [{ name: 'orders', replicationFactor: 3 }],
  })
  const [one, , three] = cluster.brokers
  const status = (...flags: string[]) =>
    lograft(['cluster', 'status', '--bootstrap', one!.bootstrap, ...flags])
  const untilMetric = (line: string) =>
    until(line, async () => (await (await fetch(`${one!.http}/metrics`)).text()).includes(`\n${line}\n`))
  cluster.faults.fillDisk({ broker: 2 })
  await until('broker 2 is full', async () => /OUT OF DISK SPACE/.test((await status()).stdout))
  t.same(JSON.parse((await status('--json')).stdout).withoutSpace, [], 'two of three replicas have space')
  await three!.stop()
  await untilMetric('lograft_partitions_without_space 1')
  const { code, stdout, stderr } = await status('--check')
  t.equal(code, 1)
  t.match(stdout, /1 READ-ONLY FOR LACK OF DISK SPACE/)
  t.match(stdout, /partitions that reject records until .*\n.*\norders/)
  t.match(stderr, /1 partition without a majority that has disk space/)
})

t.test(
  'damage fails cluster status --check, and shows in a gauge and the statistics, until it is trimmed',
  async (t) => {
    const dataDir = t.testdir()
    const topics = [{ name: 'ledger', configs: { 'segment.bytes': '1MiB' } }]
    await using cluster = await startCluster({
      nodes: 1,
      dataDir,
      http: true,
      topics,
      settings: { 'lograft.scrub.interval.ms': 1000 },
    })
    const { bootstrap, http } = cluster.brokers[0]!
    await using client = new Client({ bootstrap })
    const run = (...words: string[]) => lograft([...words, '--bootstrap', bootstrap])
    const untilGauge = (value: number) =>
      until(`the gauge is ${value}`, async () =>
        (await (await fetch(`${http}/metrics`)).text()).includes(`\nlograft_replicas_damaged ${value}`),
      )
    for (const fill of 'ab') await client.producer().send({ topic: 'ledger', value: fill.repeat(600_000) })
    const [topic] = await client.admin().describeTopics(['ledger'])
    const [logDir] = await client.admin().describeLogDirs([1])
    const path = `${logDir?.path}/partitions/${topic?.topicId}-0/${'0'.repeat(20)}.log`
    writeFileSync(path, readFileSync(path).fill(0, 100, 101), { flag: 'r+' })
    await untilGauge(1)
    t.match(await run('cluster', 'status', '--check'), {
      code: 1,
      stdout: /UNREPAIRED DAMAGE.*\n.*\nledger +0 +1 +offsets 0 to 0/,
      stderr: /unrepaired damage on broker 1/,
    })
    t.match(
      await (await fetch(`${http}/api/stats/cluster`)).json(),
      whole({ brokers: [{ damagedReplicas: 1 }] }),
    )
    await run('topic', 'empty', 'ledger', '--yes')
    await untilGauge(0)
    t.match(await run('cluster', 'status', '--check'), { code: 0 })
  },
)
