// @slow
/** For each kind of damage to each file of a replica, a start, `log verify` and `log repair` agree on its condition. */
import t from 'tap'
import type { LogCondition } from '../../../src/log/recovery/log-condition.ts'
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
  'with a flipped bit near its end': (bytes) => {
    const last = bytes.findLastIndex((byte) => byte !== 0)
    return Buffer.from(bytes.map((byte, at) => (at === last ? byte ^ 1 : byte)))
  },
  'with zeros at its start': (bytes) => Buffer.from(bytes).fill(0, 0, Math.min(bytes.length, 70)),
  extended: (bytes) => Buffer.concat([bytes, Buffer.alloc(100, 0xa5)]),
  'extended by one byte': (bytes) => Buffer.concat([bytes, Buffer.from('\n')]),
  doubled: (bytes) => Buffer.concat([bytes, bytes]),
  'with a byte after its first batch': (bytes) => {
    const at = bytes.length < 12 ? 0 : Math.min(bytes.length, bytes.readUInt32BE(8) + 12)
    return Buffer.concat([bytes.subarray(0, at), Buffer.from('\n'), bytes.subarray(at)])
  },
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

const stops = ['a clean stop', 'a crash', 'a power loss'] as const

/** Returns the files of each broker, and the directory of each topic. */
function written(brokers: number, stop: (typeof stops)[number]) {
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
    const barrier = cluster.files(1).get(`${orders}/barrier`)!
    if (stop !== 'a clean stop') {
      await cluster.start()
      await cluster.produce('orders', values('b', 3))
      await cluster.untilInSync()
      for (const machine of cluster.machines) machine.kill()
    }
    // The recovery point is not synced with each write.
    if (stop === 'a power loss') cluster.write(1, `${orders}/barrier`, barrier)
    const { mount, dataDir } = cluster.machine(1)
    const [groups] =
      [...(await topicNamesIn(mount, dataDir))].find(([, name]) => name === '__consumer_offsets') ?? []
    const directories = { orders, __consumer_offsets: `partitions/${groups}-0` }
    return { files: cluster.ids.map((id) => cluster.files(id)), directories }
  })
}

const worstOf = (signs: Record<Exclude<LogCondition, 'intact'>, readonly unknown[]>): LogCondition =>
  (['damaged', 'doubtful', 'rebuilt'] as const).find((condition) => signs[condition].length > 0) ?? 'intact'

/** Returns what each finds in the replica of broker 1. A running broker may need a pass of its scrubber for that. */
function opinions(files: readonly Files[], topicName: string) {
  return SimulatedCluster.run({ brokers: files.length, settings }, async (cluster) => {
    const machine = cluster.machine(1)
    const restore = () => Promise.all(files.map((own, at) => cluster.setFiles(at + 1, own)))
    await restore()
    const { findings, forecasts } = await verifyReplicas({
      disk: machine.mount,
      path: machine.dataDir,
      expandedBytesMax: 1 << 20,
    })
    const repair = await withStopped(cluster.clock, [machine], async ([broker]) => {
      const topic = [...(await broker!.clusterState()).topics.all()].find(({ name }) => name === topicName)
      return await new LogRepair(broker!, topic!, 0, 0).check()
    })
    await restore()
    await cluster.start()
    await cluster.pass(1500)
    const alarms = /^(partition\.(offline|quarantined|read\.failed)|machine\.|log\.image\.damaged)/
    const events = cluster.events.filter(
      ({ node, event, level }) => node === 1 && level === 'error' && alarms.test(event),
    )
    const pathsOf = (condition: LogCondition) =>
      forecasts.filter((one) => one.condition === condition).map(({ path }) => path)
    const start = worstOf({
      damaged: events,
      doubtful: cluster.eventsOf(1, 'partition.tail.doubtful'),
      rebuilt: [
        ...cluster.eventsOf(1, 'log.barrier.damaged'),
        ...cluster.eventsOf(1, 'log.file.rewritten').filter(({ message }) => message.includes('stray bytes')),
      ],
    })
    const verify = worstOf({
      damaged: findings.filter(({ kind, path }) => kind !== 'torn' && !pathsOf('rebuilt').includes(path)),
      doubtful: pathsOf('doubtful'),
      rebuilt: pathsOf('rebuilt'),
    })
    return { start, verify, repair }
  })
}

for (const brokers of [1, 3]) {
  for (const stop of stops) {
    t.test(`${brokers} brokers after ${stop}`, { timeout: 900_000 }, async (t) => {
      const { files, directories } = await written(brokers, stop)
      const [own = new Map(), ...others] = files
      const seen = new Set<LogCondition>()
      for (const [topic, directory] of Object.entries(directories)) {
        const cases = casesOf(own, directory, topic === 'orders' ? /./ : /\.image$/)
        t.ok(cases.length > 3)
        for (const { title, files } of cases) {
          const { start, verify, repair } = await opinions([files, ...others], topic)
          t.strictSame({ verify, repair }, { verify: start, repair: start }, `${topic}: ${title}`)
          seen.add(start)
        }
      }
      t.equal(seen.size, 4)
    })
  }
}
