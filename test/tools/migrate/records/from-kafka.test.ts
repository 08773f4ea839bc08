// @needs debian kafka
// @release
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { codecs } from '../../../../src/records/codecs.ts'
import { kafkaJars, patienceMs } from '../../../support/java.ts'
import { startKafka } from '../../../support/kafka.ts'
import { until } from '../../../support/until.ts'
import { clusterFor } from '../../../testkit/embedded/fixture.ts'
import { kcat, missing } from '../../../wire/clients.ts'
import { compare, copierFor, copy, expectSame, partitionsOf, Side, topic } from './fixture.ts'

t.setTimeout(3 * patienceMs)

const digestSource = fileURLToPath(new URL('../../../wire/java/Digest.java', import.meta.url))

t.test('the records of Apache Kafka', { skip: kafkaJars.skip || missing('kcat') }, async (t) => {
  const settings = { 'log.cleaner.backoff.ms': 100, 'transaction.state.log.num.partitions': 1 }
  const kafka = await startKafka({ settings }, t)
  const configs = { 'cleanup.policy': 'compact,delete', 'max.message.bytes': '8000000' }
  const cluster = await clusterFor(t, { topics: [{ name: topic, partitions: 4, configs }] })
  const sides = { source: new Side(t, kafka.bootstrap), target: new Side(t, cluster.bootstrap) }
  const { source, target } = sides
  const partitions = partitionsOf(4)
  const create = () => source.admin.createTopics([{ name: topic, partitions: 4, configs }])
  await create()

  for (const compression of codecs)
    await source.send([`${compression}=1`, `${compression}-2=2`], 0, { compression })
  await source.send([`large=${'x'.repeat(6_000_000)}`], 0, { requestBytesMax: 8_000_000 })
  await source.transact('commit', ['a=1', 'b=1'], 1)
  await source.transact('abort', ['c=1'], 1)
  await source.send(['a=1', 'b=1', 'c=1'], 2)
  await source.admin.deleteRecords([0, 2].map((partition) => ({ topic, partition, before: 3 })))
  await source.send(['a=1', 'b=1', 'c=1'], 3)
  await copy(sides, partitions)
  await expectSame(t, sides, partitions)

  await t.test('Java and librdkafka read the same on both sides, up to the end of a gap', async (t) => {
    const seenBy = async (bootstrap: string) => {
      const { stdout } = await kcat(bootstrap, [
        '-C',
        '-t',
        topic,
        '-e',
        '-q',
        '-X',
        'check.crcs=true',
        '-f',
        '%p %o %T %k %S\n',
      ])
      const java = await kafkaJars.run(digestSource, [bootstrap, topic, '4'])
      return { kcat: String(stdout).split('\n').sort(), java: String(java.stdout), code: java.code }
    }
    const original = await seenBy(kafka.bootstrap)
    t.match(original, { kcat: { length: 14 }, code: 0 })
    t.strictSame(await seenBy(cluster.bootstrap.join()), original)
  })

  await t.test('Kafka is refused as a target', async (t) => {
    await t.rejects(copierFor({ source: target, target: source }).checkTarget(), {
      code: 'UNSUPPORTED_VERSION',
    })
  })

  const compactUntil = (partition: number, offsets: number[]) =>
    until(
      `partition ${partition} is compacted`,
      async () => {
        // Append a filler record, because Kafka rolls a segment only at an append and never
        // compacts the active segment.
        await source.send(['filler=1'], partition)
        const records = (await source.read(partition)).filter(({ key }) => key !== 'filler')
        return `${records.map(({ offset }) => offset)}` === `${offsets}`
      },
      patienceMs,
    )

  await t.test(
    'compaction of the last copied record is accepted, and a removed tombstone is not',
    async (t) => {
      await source.send(['c=2', 'd=1', 'd=2'], 3)
      await source.send(['a='], 1)
      const eager = { 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0', 'delete.retention.ms': '100' }
      await source.admin.alterConfigs({ type: 'topic', name: topic }, eager)
      await compactUntil(3, [0, 1, 3, 5])
      await compactUntil(1, [1])
      const problems = (await copy(sides, partitions)).map(({ problem }) => problem?.kind ?? null)
      t.strictSame(problems, [null, 'missed-tombstone', null, null])
      t.strictSame(await compare(sides, 'contents', partitions), problems)
    },
  )

  await t.test('a re-created topic is refused', async (t) => {
    await source.admin.deleteTopics([topic])
    await create()
    t.match((await copy(sides, partitions))[0], { problem: { kind: 'source-recreated' } })
  })
})
