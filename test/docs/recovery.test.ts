// @slow runs clusters and commands in processes
/** Brings about each symptom in the table of docs/recovery.md, and runs the commands of its row. */
import assert from 'node:assert'
import { cpSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import { untilEvicted } from '../remote/until-evicted.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { newDirectory } from '../support/directory.ts'
import { freePorts } from '../support/ports.ts'
import { until } from '../support/until.ts'
import { whole } from '../support/whole.ts'
import { lograft } from '../tools/cli/executable.ts'
import { filled, Processes } from '../tools/recovery/processes.ts'

t.setTimeout(900_000)

const page = readFileSync(new URL('../../docs/recovery.md', import.meta.url), 'utf8')
const rows = [...page.split('\n## ')[0]!.matchAll(/^\| \[(.+?)\].*/gm)].map(([row, symptom]) => ({
  symptom: symptom!,
  commands: [...row.matchAll(/`lograft (.+?)`/g)].map(([, command]) => command!.split(' ')),
}))

/** Runs the row's next command with values for its placeholders, and resolves with its output. */
type RunNext = (values: Record<string, string>, ...flags: string[]) => Promise<string>

async function filledCluster(t: Test, count: number): Promise<Processes> {
  const cluster = await new Processes(count).launch(t)
  await cluster.fill()
  return cluster
}

async function checkHealthy(t: Test, cluster: Processes, records = filled.records): Promise<void> {
  let output = ''
  const passes = async () => {
    const status = await lograft(['cluster', 'status', '--check', '--bootstrap', cluster.bootstrap])
    output = status.stdout + status.stderr
    return status.code === 0
  }
  await until(() => `the check passes:\n${output}`, passes, 90_000)
  t.strictSame(await cluster.contents(), { ...filled, records })
}

const snapshotOf = ({ dataDir }: BrokerProcess): string => `${dataDir}.snapshot`

function takeSnapshot(node: BrokerProcess): void {
  node.pause()
  cpSync(node.dataDir, snapshotOf(node), { recursive: true, filter: (path) => !path.endsWith('/lock') })
  node.resume()
}

function restoreSnapshot(node: BrokerProcess): void {
  rmSync(node.dataDir, { recursive: true })
  renameSync(snapshotOf(node), node.dataDir)
}

const scenarios: Record<string, (t: Test, runNext: RunNext) => Promise<void>> = {
  async 'A disk is lost'(t) {
    const cluster = await filledCluster(t, 3)
    await cluster.loseDisk(3)
    await cluster.start(3)
    await checkHealthy(t, cluster)
  },

  async 'A broker has started without its volume'(t) {
    const cluster = await filledCluster(t, 3)
    const node = cluster.node(3)
    await node.stop()
    renameSync(node.dataDir, snapshotOf(node))
    await node.start()
    await until('the event is logged', () => node.counts.has('disk.replaced'))
    await node.stop()
    restoreSnapshot(node)
    await node.start()
    await checkHealthy(t, cluster)
  },

  async 'A broker will not return'(t, runNext) {
    const cluster = await filledCluster(t, 3)
    await cluster.loseDisk(3)
    await cluster.add(4, { join: cluster.peerOf(1) }).start()
    await runNext({ ID: '3' }, '--bootstrap', cluster.bootstrap)
    await checkHealthy(t, cluster)
  },

  async 'Volumes were restored from snapshots'(t) {
    const cluster = await filledCluster(t, 3)
    for (const node of cluster.nodes) {
      await cluster.withClient((client) => client.admin().createTopics([{ name: `before-${node.id}` }]))
      takeSnapshot(node)
    }
    await cluster.produce('after the snapshots')
    await cluster.kill(1, 2, 3)
    for (const node of cluster.nodes) restoreSnapshot(node)
    await cluster.start(1, 2, 3)
    await checkHealthy(t, cluster)
  },

  async 'A replica has diverged'(t, runNext) {
    const cluster = await filledCluster(t, 3)
    const [intact, ...restored] = cluster.nodes as [BrokerProcess, ...BrokerProcess[]]
    for (const node of restored) takeSnapshot(node)
    await cluster.kill(3)
    for (const value of ['rolled back', 'shows its commit']) await cluster.produce(value)
    await intact.stop()
    await cluster.kill(2)
    for (const node of restored) restoreSnapshot(node)
    await cluster.start(2, 3)
    await cluster.produce('new')
    await intact.start()
    await checkHealthy(t, cluster, [...filled.records, 'new'])
    const event = intact.events.find(({ event, msg }) => event === 'partition.diverged' && /orders/.test(msg))
    const values = { PATH: `${event?.path}`, DATA_DIR: intact.dataDir }
    t.match(await runNext(values), values.PATH)
    t.match(await runNext(values, '--yes', '--bootstrap', cluster.bootstrap), 'Appended 2 records')
    await checkHealthy(t, cluster, [...filled.records, 'new', 'rolled back', 'shows its commit'])
    await runNext(values, '--yes')
    t.notOk(existsSync(values.PATH))
  },

  async 'A restore has undone a reassignment'(t, runNext) {
    const cluster = await filledCluster(t, 3)
    const orders = { topic: 'orders', partition: 0 }
    const reassign = (replicas: number[]) =>
      cluster.withClient(async (client) => {
        await client.admin().alterPartitionReassignments([{ ...orders, replicas }])
        await client.admin().awaitReassignments([orders])
      })
    await reassign([1, 2])
    for (const id of [1, 2]) takeSnapshot(cluster.node(id))
    await reassign([3])
    await cluster.withClient(async (client) => {
      await client
        .producer()
        .send({ ...orders, key: 'k', value: 'newer', headers: { h: 'v' }, timestamp: 1e12 })
      const writer = client.producer({ transactionalId: 'mover' })
      await writer.transaction((transaction) => void transaction.send({ ...orders, value: 'newer commit' }))
      const aborted = writer.transaction()
      await aborted.send({ ...orders, value: 'newer abort' })
      await aborted.abort()
      await writer.transaction().send({ ...orders, value: 'still open' })
    })
    await cluster.kill(1, 2, 3)
    for (const id of [1, 2]) restoreSnapshot(cluster.node(id))
    await cluster.start(1, 2)
    await cluster.start(3)
    await checkHealthy(t, cluster)

    const event = cluster
      .node(3)
      .events.find(({ event, partition }) => event === 'folder.orphan' && partition === 'orders-0')
    const [, command = '', path = ''] = /`lograft (log recover (\S+))`/.exec(event?.msg ?? '') ?? []
    const bootstrap = ['--bootstrap', cluster.bootstrap]
    const planned = await lograft([...command.split(' '), '--dry-run', '--json', ...bootstrap])
    t.strictSame(JSON.parse(planned.stdout), { ...orders, records: 2, uncommitted: 2, uncompared: 0 })
    t.match(await lograft([...command.split(' '), ...bootstrap]), { code: 2, stderr: /pass --yes/ })
    await runNext({ PATH: path }, '--yes', ...bootstrap)
    await checkHealthy(t, cluster, [...filled.records, 'newer', 'newer commit'])
    const records = await cluster.withClient(async (client) => {
      const found = []
      for await (const one of client.consumer({ topics: ['orders'], from: 'beginning', stopAtEnd: true }))
        found.push(one)
      return found.filter(({ key }) => String(key) === 'k')
    })
    t.match(records, whole([{ timestamp: 1e12, headers: { length: 1 } }]))

    const end = await cluster.withClient(async (client) => {
      const producer = client.producer()
      await Promise.all(Array.from({ length: 10 }, () => producer.send({ ...orders, value: 'since' })))
      const { offset } = await producer.send({ ...orders, value: 'last' })
      await client.admin().deleteRecords([{ ...orders, before: offset }])
      return offset
    })
    const plan = (...flags: string[]) => lograft([...command.split(' '), '--dry-run', ...flags, ...bootstrap])
    t.match(await plan(), { stderr: new RegExp(`records below offset ${end},.*--from-offset`) })
    const all = JSON.parse((await plan('--from-offset', '0', '--json')).stdout)
    t.match(all, { records: filled.records.length, uncompared: 0 })

    const metrics = await (await fetch(`${cluster.node(3).http}/metrics`)).text()
    t.match(metrics, /^lograft_kept_copies\{.*reason="orphan".*\} 1$/m)
    const live = `${cluster.node(3).dataDir}/partitions`
    t.match(await lograft(['log', 'discard', path, live, '--yes']), { code: 1, stderr: /is not a kept copy/ })
    t.ok(existsSync(path) && existsSync(live), 'a wrong path deletes nothing')
  },

  async 'A copy of a broker exits'(t, runNext) {
    const cluster = await filledCluster(t, 3)
    takeSnapshot(cluster.node(3))
    const [dataDir, [peerPort]] = [snapshotOf(cluster.node(3)), await freePorts(1)]
    const clone = new BrokerProcess({ id: 3, dataDir, peerPort: peerPort!, join: cluster.peerOf(1) })
    const fork = new BrokerProcess({ id: 3, dataDir })
    t.teardown(() => Promise.all([clone.kill(), fork.kill()]))
    await t.rejects(clone.start(), /is already running/)
    await runNext({ DATA_DIR: dataDir }, '--yes')
    await fork.start()
    const produced = await lograft(['produce', 'orders', '--bootstrap', fork.bootstrap], { stdin: 'drill\n' })
    t.match(produced, { code: 0 })
    await checkHealthy(t, cluster)
  },

  async 'A majority of the brokers is lost'(t, runNext) {
    const cluster = await filledCluster(t, 3)
    await Promise.all([cluster.loseDisk(2), cluster.loseDisk(3)])
    await cluster.node(1).stop()
    const values = { DATA_DIR: cluster.node(1).dataDir, N: '1000000' }
    t.match(await runNext(values), 'orders')
    await runNext(values, '--yes')
    await cluster.start(1)
    await cluster.start(2, 3)
    await checkHealthy(t, cluster)
  },

  async 'A broker is fenced'(t) {
    const cluster = await filledCluster(t, 3)
    await cluster.kill(1, 2, 3)
    await lograft(['cluster', 'recover', cluster.node(1).dataDir, '--skip-offsets', '0', '--yes'])
    await cluster.start(1)
    for (const node of [cluster.node(2), cluster.node(3)]) {
      await t.rejects(node.start(), /is fenced/)
      renameSync(node.dataDir, snapshotOf(node))
      await node.start()
    }
    await checkHealthy(t, cluster)
  },

  async 'A partition with one replica is corrupt or offline'(t, runNext) {
    const cluster = await filledCluster(t, 1)
    const { dataDir } = cluster.node(1)
    const [orders] = await cluster.withClient((client) => client.admin().describeTopics(['orders']))
    await cluster.node(1).stop()
    const segment = `${dataDir}/partitions/${orders!.topicId}-0/00000000000000000000.log`
    writeFileSync(segment, readFileSync(segment, 'latin1').replace('plain', 'PLAIN'), 'latin1')
    t.match(await runNext({ DATA_DIR: dataDir }), 'offsets 0 to 0')
    await runNext({ DATA_DIR: dataDir }, '--yes')
    await cluster.start(1)
    await checkHealthy(t, cluster, ['committed'])
  },

  async 'All disks are lost, and there is a backup'(t, runNext) {
    const cluster = await filledCluster(t, 1)
    const values = { BACKUP: newDirectory(t), DATA_DIR: cluster.node(1).dataDir }
    await lograft(['backup', 'create', values.BACKUP, '--bootstrap', cluster.bootstrap])
    await cluster.loseDisk(1)
    await runNext(values)
    await runNext(values)
    await cluster.start(1)
    t.strictSame(await cluster.contents(), { ...filled, transactionalIds: [] })
  },

  async 'All disks are lost, and the topic is tiered'(t, runNext) {
    const cluster = await new Processes(1, {
      'remote.log.storage.system.enable': true,
      'lograft.remote.url': pathToFileURL(newDirectory(t)).href,
      'remote.log.manager.task.interval.ms': 50,
    }).launch(t)
    const configs = { 'remote.storage.enable': 'true', 'local.retention.ms': '0' }
    await cluster.withClient((client) => client.admin().createTopics([{ name: 'orders', configs }]))
    await untilEvicted(cluster.bootstrap, 'orders', (await cluster.produce('uploaded')) + 1)
    await cluster.loseDisk(1)
    await cluster.start(1)
    await runNext({ TOPIC: 'orders' }, '--bootstrap', cluster.bootstrap)
    t.strictSame(await cluster.consume('orders'), ['uploaded'])
  },
}

t.test('every row has a scenario', async (t) => {
  t.strictSame(
    rows.map(({ symptom }) => symptom),
    Object.keys(scenarios),
  )
})

for (const { symptom, commands } of rows) {
  t.test(symptom, async (t) => {
    await scenarios[symptom]!(t, async (values, ...flags) => {
      const words = commands.shift()!.map((word) => values[word] ?? word)
      const { code, stdout, stderr } = await lograft([...words, ...flags])
      assert.equal(code, 0, `lograft ${words.join(' ')}: ${stderr}`)
      return stdout + stderr
    })
    t.strictSame(commands, [], 'all commands of the row have run')
  })
}
