// @release
/** For each kind of damage to each file of a replica, a start, `log verify` and `log repair` agree on whether it is damaged. */
import t from 'tap'
import { LogRepair } from '../../../src/tools/recovery/log-repair.ts'
import { verifyReplicas } from '../../../src/tools/recovery/stored-replicas.ts'
import { topicNamesIn } from '../../../src/tools/recovery/topic-names.ts'
import { type Files, SimulatedCluster, values, without } from '../../support/simulated-cluster.ts'
import { withStopped } from './offline.ts'

t.setTimeout(900_000)

const settings = {
  'log.segment.bytes': 1024,
  'log.index.interval.bytes': 200,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'lograft.scrub.interval.ms': 1000,
  imageChangesMax: 5,
}

/** Returns the damaged content, or null to delete the file. */
const damages: Record<string, (bytes: Buffer) => Buffer | null> = {
  deleted: () => null,
  emptied: () => Buffer.alloc(0),
  halved: (bytes) => bytes.subarray(0, bytes.length >> 1),
  zeroed: (bytes) => Buffer.alloc(bytes.length),
  overwritten: (bytes) => Buffer.alloc(bytes.length, 0xa5),
  'with a flipped bit': (bytes) => Buffer.from(bytes.map((byte, at) => (at === 30 ? byte ^ 1 : byte))),
}

interface Case {
  readonly title: string
  readonly path: string
  readonly files: Files
}

/** The cases come from the files that exist, so a new kind of file is covered without a change here. */
function casesOf(files: Files, directory: string, pattern: RegExp): Case[] {
  const paths = [...files.keys()].filter((path) => path.startsWith(`${directory}/`) && pattern.test(path))
  const suffixOf = (path: string): string => /[^/\d-]+$/.exec(path)?.[0] ?? ''
  const cases = paths.flatMap((path) => {
    const series = paths.filter((other) => suffixOf(other) === suffixOf(path))
    if (![series[0], series[1], series.at(-1)].includes(path)) return []
    return Object.entries(damages).map(([name, damage]): Case => {
      const bytes = damage(files.get(path) ?? Buffer.alloc(0))
      const changed = bytes === null ? without(files, [path]) : new Map([...files, [path, bytes]])
      return { title: `${path.slice(directory.length + 1)} ${name}`, path, files: changed }
    })
  })
  const segments = [...files.keys()].filter((path) => path.startsWith(directory) && path.endsWith('.log'))
  return [
    { title: 'no damage', path: directory, files },
    { title: 'all segments deleted', path: directory, files: without(files, segments) },
    { title: 'the directory deleted', path: directory, files: without(files, [directory]) },
    ...cases,
  ]
}

/** Returns the files of each broker, and the directory of each topic. */
function written(brokers: number, stop: 'a clean stop' | 'a crash') {
  return SimulatedCluster.run({ brokers, settings }, async (cluster) => {
    await cluster.start()
    const orders = await cluster.createTopic('orders', brokers)
    await cluster.produce('orders', values('a', 20))
    await cluster.withClient(async (client) => {
      for (let offset = 0; offset < 20; offset++) {
        await client.producer({ transactionalId: 'till' }).transaction((transaction) =>
          transaction.commitOffsets({
            groupId: 'shop',
            offsets: [{ topic: 'orders', partition: 0, offset }],
          }),
        )
      }
    })
    await cluster.untilInSync()
    await cluster.stop()
    if (stop === 'a crash') {
      await cluster.start()
      await cluster.produce('orders', ['b', 'c'])
      await cluster.untilInSync()
      for (const machine of cluster.machines) machine.kill()
    }
    const { mount, dataDir } = cluster.machine(1)
    const [groups] =
      [...(await topicNamesIn(mount, dataDir))].find(([, name]) => name === '__consumer_offsets') ?? []
    const directories = { orders, __consumer_offsets: `partitions/${groups}-0` }
    return { files: cluster.ids.map((id) => cluster.files(id)), directories }
  })
}

/** Returns who takes the replica of broker 1 for damaged. A running broker may need a pass of its scrubber for that. */
function opinions(files: readonly Files[], topicName: string) {
  return SimulatedCluster.run({ brokers: files.length, settings }, async (cluster) => {
    const machine = cluster.machine(1)
    const restore = () => Promise.all(files.map((own, at) => cluster.setFiles(at + 1, own)))
    await restore()
    const { findings } = await verifyReplicas({
      disk: machine.mount,
      path: machine.dataDir,
      expandedBytesMax: 1 << 20,
    })
    const repair = await withStopped(cluster.clock, [machine], async ([broker]) => {
      const topic = [...(await broker!.clusterState()).topics.all()].find(({ name }) => name === topicName)
      return await new LogRepair(broker!, topic!, 0, 0).isDamaged()
    })
    await restore()
    await cluster.start()
    await cluster.pass(1500)
    const alarms = /^(partition\.(offline|quarantined|read\.failed)|machine\.|log\.(barrier|image)\.damaged)/
    const events = cluster.events.filter(
      ({ node, event, level }) => node === 1 && level === 'error' && alarms.test(event),
    )
    return {
      start: events.length > 0,
      isRebuilt: events.length > 0 && events.every(({ event }) => event === 'log.barrier.damaged'),
      verify: findings.some(({ kind }) => kind !== 'torn'),
      repair,
    }
  })
}

for (const brokers of [1, 3]) {
  for (const stop of ['a clean stop', 'a crash'] as const) {
    t.test(`${brokers} brokers after ${stop}`, { timeout: 900_000 }, async (t) => {
      const { files, directories } = await written(brokers, stop)
      const [own = new Map(), ...others] = files
      const seen = new Set<boolean>()
      for (const [topic, directory] of Object.entries(directories)) {
        const cases = casesOf(own, directory, topic === 'orders' ? /./ : /\.image$/)
        t.ok(cases.length > 3)
        for (const { title, files } of cases) {
          const { start, isRebuilt, verify, repair } = await opinions([files, ...others], topic)
          // Both a start and `log repair` write a damaged recovery point again if nothing else is wrong.
          t.strictSame(
            { verify, repair },
            { verify: start, repair: start && !isRebuilt },
            `${topic}: ${title}`,
          )
          seen.add(start)
        }
      }
      t.equal(seen.size, 2)
    })
  }
}
