// @needs kafka
// @release
/**
 * KafkaShareConsumer and kafka-share-groups against three brokers. java/ShareGroups.txt is what the same program prints
 * with Apache Kafka 4.3.1; LOGRAFT_RECORD_KAFKA=1 records it again.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import t, { type Test } from 'tap'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { kafkaJars, patienceMs } from '../support/java.ts'
import { startApacheKafka } from '../support/kafka.ts'

t.setTimeout(3 * patienceMs)

const source = (name: string) => fileURLToPath(new URL(`./java/${name}`, import.meta.url))
const settings = {
  'group.share.min.record.lock.duration.ms': 1000,
  'group.share.min.heartbeat.interval.ms': 200,
  'group.share.heartbeat.interval.ms': 200,
}

async function transcript(bootstrap: string, program = 'ShareGroups.java'): Promise<string> {
  const { code, stdout, stderr } = await kafkaJars.run(source(program), [bootstrap])
  if (code !== 0) throw new Error(`${program} exited with ${code}:\n${stdout}${stderr}`)
  return stdout.toString()
}

async function record(t: Test): Promise<void> {
  const bootstrap = await startApacheKafka(t, 'PLAINTEXT', {
    ...settings,
    'offsets.topic.num.partitions': 1,
    'transaction.state.log.num.partitions': 1,
  })
  writeFileSync(source('ShareGroups.txt'), await transcript(bootstrap))
}

t.test(
  'KafkaShareConsumer and kafka-share-groups behave as on Apache Kafka',
  { skip: kafkaJars.skip, timeout: 3 * patienceMs },
  async (t) => {
    if (process.env.LOGRAFT_RECORD_KAFKA !== undefined) await record(t)
    const cluster = await startCluster({ nodes: 3, settings })
    t.teardown(() => cluster.stop())
    t.equal(await transcript(cluster.bootstrap.join(',')), readFileSync(source('ShareGroups.txt'), 'utf8'))
  },
)

t.test(
  'an ordinary KafkaShareConsumer gets delays, backoff and dead letters, in both acquire modes',
  { skip: kafkaJars.skip, timeout: 3 * patienceMs },
  async (t) => {
    const cluster = await startCluster({ nodes: 3, settings })
    t.teardown(() => cluster.stop())
    const expected = (mode: string, content: (value: string) => string) => [
      `== ${mode}`,
      'tomorrow: []',
      'ready: [1]',
      'delayed: [1]',
      'overdue: [1]',
      'flaky: [1, 2]',
      'invalid: [1]',
      'failing: [1, 2, 3]',
      'lag: 1',
      'malformed: InvalidRecordException',
      `dead letter: ${content('invalid')} topic=${mode} partition=0 offset=6 group=${mode} delivery.count=1`,
      `dead letter: ${content('failing')} topic=${mode} partition=0 offset=7 group=${mode} delivery.count=3`,
    ]
    const printed = await transcript(cluster.bootstrap.join(','), 'JobQueues.java')
    t.strictSame(printed.trim().split('\n'), [
      ...expected('batch_optimized', (value) => `key=${value}`),
      ...expected('record_limit', () => 'null=null'),
    ])
  },
)
