// @slow starts the executable dozens of times
/** `lograft topic`, against this build, or the Kafka cluster that LOGRAFT_TEST_BOOTSTRAP names. */
import { randomUUID } from 'node:crypto'
import t from 'tap'
import { bootstrap } from '../../../support/process-cluster.ts'
import { whole } from '../../../support/whole.ts'
import { commandsFor, jsonLines, lograft } from '../executable.ts'

const address = await bootstrap(t)
const newName = (what: string): string => `${what}-${randomUUID()}`

const { run, runWithInput, json } = commandsFor(address)

t.test('topic', async (t) => {
  const topic = newName('topic')
  const created = await run(
    'topic',
    'create',
    topic,
    '--partitions',
    '3',
    '--config',
    'retention.ms=86400000',
    '--json',
  )
  const [row] = jsonLines(created)
  t.match(row, {
    topic,
    topicId: /^[0-9a-f-]{36}$/,
    internal: false,
    partitions: 3,
    replicationFactor: 1,
    created: true,
  })
  t.same(Object.keys(row ?? {}), [
    'topic',
    'topicId',
    'internal',
    'partitions',
    'replicationFactor',
    'created',
  ])

  const again = await lograft(['topic', 'create', topic, '--bootstrap', address])
  t.equal(again.code, 1)
  t.match(again.stderr, /TOPIC_ALREADY_EXISTS/)
  t.match(
    (await run('topic', 'create', topic, '--if-not-exists')).stdout,
    `topic ${topic} already exists: 3 partitions`,
  )

  t.ok((await json('topic', 'list')).some((line) => line.topic === topic && line.partitions === 3))
  t.match(
    (await run('topic', 'list')).stdout,
    new RegExp(`^TOPIC +PARTITIONS +REPLICAS\\n[\\s\\S]*${topic} +3 +1\\n`),
  )

  t.equal(
    (await run('topic', 'alter', topic, '--partitions', '4', '--config', 'segment.bytes=1048576')).stdout,
    `topic ${topic} altered\n`,
  )
  await run('topic', 'alter', topic, '--delete-config', 'retention.ms')
  const [description] = await json('topic', 'describe', topic)
  t.match(
    description,
    whole({
      topic,
      partitions: 4,
      configs: { 'segment.bytes': '1048576' },
      details: [0, 1, 2, 3].map((partition) => ({
        partition,
        leader: Number,
        leaderEpoch: Number,
        replicas: [Number],
        inSync: [Number],
        start: 0,
        end: 0,
      })),
    }),
  )
  t.notMatch(description?.configs, { 'retention.ms': String })
  const misspelt = await lograft([
    ...['topic', 'alter', topic, '--delete-config', 'segment.byte'],
    ...['--bootstrap', address],
  ])
  t.match(misspelt, { code: 2, stderr: "--delete-config: topics have no config 'segment.byte'" })
  const contradictory = await lograft([
    ...['topic', 'alter', topic, '--config', 'retention.ms=30d', '--delete-config', 'retention.ms'],
    ...['--bootstrap', address],
  ])
  t.match(contradictory, { code: 2, stderr: "'retention.ms' is in both" })
  t.match(
    (await run('topic', 'describe', topic)).stdout,
    /segment\.bytes=1048576\n +PARTITION +LEADER +EPOCH +REPLICAS +IN SYNC +START +END\n/,
  )

  const missing = newName('missing')
  const deleted = await lograft(['topic', 'delete', missing, topic, '--bootstrap', address])
  t.match(deleted, { code: 1, stdout: `topic ${topic} deleted\n`, stderr: `lograft: topic ${missing}: ` })
  await run('topic', 'create', topic)
  t.same(await json('topic', 'delete', topic), [{ topic, deleted: true }])
  const gone = await lograft(['topic', 'describe', topic, '--bootstrap', address])
  t.equal(gone.code, 1)
  t.match(gone.stderr, `lograft: topic ${topic}: `)
})

t.test('topic retention', async (t) => {
  const topic = newName('retention')
  await run('topic', 'create', topic, '--config', 'retention.ms=7200000')
  await runWithInput('one\ntwo\n', 'produce', topic)
  if (process.env.LOGRAFT_TEST_BOOTSTRAP !== undefined) {
    const other = await lograft(['topic', 'retention', topic, '--bootstrap', address])
    t.match(other, { code: 1, stderr: /DescribeRetention/ })
    return
  }
  t.match(
    await json('topic', 'retention', topic),
    whole([
      {
        ...{ topic, partition: 0, logStart: 0, highWatermark: 2 },
        segments: [{ baseOffset: 0, endOffset: 2, rule: null, heldBy: null, bytesLeft: null }],
      },
    ]),
  )
  t.match(
    (await run('topic', 'retention', topic)).stdout,
    new RegExp(
      `^topic ${topic}\\n  cleanup.policy=delete retention.bytes=-1 retention.ms=7200000\\n` +
        ' +PARTITION +OFFSETS +BYTES +AGE +REMOVED +HELD BACK BY\\n' +
        ' +0 +0-2 +\\d+ +\\d+ m?s +in 1 h without new records, by retention.ms +-\\n$',
    ),
  )
  t.match(
    (await run('topic', 'retention', topic, '--set', 'retention.bytes=0')).stdout,
    /at the next check, by retention.bytes/,
  )
  t.match(
    (await run('topic', 'retention', topic, '--set', 'cleanup.policy=compact')).stdout,
    /COMPACTION\n.* never as a whole +- +waits for active segment\n$/,
  )
  const wrong = await lograft([
    'topic',
    'retention',
    topic,
    '--set',
    'retention.ms=x',
    '--bootstrap',
    address,
  ])
  t.match(wrong, { code: 1, stderr: /retention.ms/ })
})
