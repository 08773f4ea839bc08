// @needs previous
// @release
/** Each release opens the producer snapshots and hint files that the other has left, also during a repair. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { damagedSegmentsName, snapshotSuffix } from '../../src/log/files/names.ts'
import { decodeSnapshot } from '../../src/log/state/producer-snapshots.ts'
import type { BrokerProcess } from '../support/broker-process.ts'
import { until } from '../support/until.ts'
import { builds, ReleaseCluster } from './release-cluster.ts'
import { previousRelease } from './releases.ts'

t.setTimeout(300_000)

const topic = 'orders'
const options = { skip: previousRelease.skip, timeout: 300_000 }

t.test(
  'a rollback and a second upgrade keep records and aborts, also during a repair',
  options,
  async (t) => {
    const cluster = await new ReleaseCluster(builds.previous).launch(t)
    const { nodes, client } = cluster
    await client
      .admin()
      .createTopics([{ name: topic, replicationFactor: 3, configs: { 'segment.bytes': '1024' } }])
    const { topicId } = (await client.admin().describeTopics([topic]))[0]!
    /** A replica that is copied again gets a directory with a new incarnation. */
    const directoryOf = ({ dataDir }: BrokerProcess) => {
      const parent = join(dataDir, 'partitions')
      return join(parent, readdirSync(parent).findLast((name) => name.startsWith(topicId))!)
    }
    const filesOf = (node: BrokerProcess, suffix: string) =>
      readdirSync(directoryOf(node))
        .filter((name) => name.endsWith(suffix))
        .map((name) => join(directoryOf(node), name))

    const producer = client.producer({ transactionalId: 'id' })
    const committed: string[] = []
    /** Each transaction spans a roll, so a producer snapshot has it open. */
    const transact = (key: string, beforeEnd: () => Promise<void>) =>
      producer.transaction(async (transaction) => {
        for (let n = 0; n < 3; n++) await transaction.send({ topic, key, value: key.padEnd(400, '.') })
        await beforeEnd()
      })
    const writeAndCheck = async (stage: string): Promise<void> => {
      await t.rejects(
        transact('aborted', () => Promise.reject(new Error('abort'))),
        { message: /^abort$/ },
      )
      await transact(stage, async () => void committed.push(stage, stage, stage))
      for (const node of nodes) {
        await cluster.untilInSync()
        const keys = (await cluster.readFrom(node, topic, 0)).map(({ key }) => key)
        t.strictSame(keys, committed, `${stage}: broker ${node.id}`)
      }
    }

    await writeAndCheck('before')
    await cluster.restartAll(builds.current, { 'lograft.scrub.bytes.per.second': 1000 })
    await writeAndCheck('upgraded')
    for (const node of nodes) {
      const snapshot = readFileSync(filesOf(node, snapshotSuffix).at(-1)!)
      t.ok(decodeSnapshot(snapshot) !== null && decodeSnapshot(snapshot, 'other') === null, 'it has an owner')
      await until('the scrubber has stored its progress', () => existsSync(join(node.dataDir, 'scrub')))
    }
    await cluster.restartAll(builds.previous)
    await writeAndCheck('rolled back')
    await cluster.restartAll(builds.current, { 'lograft.scrub.interval.ms': 1000 })
    await writeAndCheck('upgraded again')
    t.strictSame(cluster.errors, [])

    // Without its peers, the broker cannot repair the batch before the rollback.
    const damaged = nodes[0]!
    await Promise.all(nodes.slice(1).map((node) => node.kill()))
    const segment = filesOf(damaged, '.log').find((path) => readFileSync(path).includes('upgraded.'))!
    const bytes = readFileSync(segment)
    bytes.write('X', bytes.indexOf('upgraded'))
    writeFileSync(segment, bytes, { flag: 'r+' })
    const hintPath = () => join(directoryOf(damaged), damagedSegmentsName)
    await until(
      'the damage is recorded',
      () => existsSync(hintPath()) && readFileSync(hintPath()).length > 0,
      60_000,
    )
    const hint = readFileSync(hintPath())
    const repairs = damaged.countOf('partition.repaired')
    await cluster.restartAll(builds.previous)
    await until(
      'the previous release has repaired it',
      () => damaged.countOf('partition.repaired') > repairs,
      60_000,
    )
    await writeAndCheck('rolled back with damage')
    // A hint that was left in place may name an intact segment.
    writeFileSync(hintPath(), hint)
    await cluster.restartAll(builds.current)
    await until('the outdated hint is removed', () => !existsSync(hintPath()), 60_000)
    await writeAndCheck('upgraded after the repair')
  },
)
