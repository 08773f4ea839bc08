// @needs kafka-next
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { nextKafkaJars, patienceMs } from '../support/java.ts'
import { whole } from '../support/whole.ts'

t.setTimeout(2 * patienceMs)
const source = fileURLToPath(new URL('./java/NewestClient.java', import.meta.url))

t.test('the Java client of Kafka 4.4', { skip: nextKafkaJars.skip, timeout: 2 * patienceMs }, async (t) => {
  const cluster = await startCluster({ nodes: 3 })
  t.teardown(() => cluster.stop())
  const { code, stdout, stderr } = await nextKafkaJars.run(source, [cluster.bootstrap.join(',')])
  t.equal(code, 0, stderr)
  t.match(
    stdout.toString().trimEnd().split('\n'),
    whole([
      'brokers: [1 false, 2 false, 3 false]',
      '900 bytes: ok',
      /^1100 bytes: InvalidRecordException: .*max.decompressed.message.bytes is 1000/,
      ...['classic', 'consumer'].flatMap((group) => [
        `${group} committed: [1]`,
        `${group} deleted: GroupNotEmptyException: The group is not empty.`,
      ]),
      'producers on broker 3: 1',
    ]),
  )
  t.notMatch(stderr, /REBOOTSTRAP/i, 'every connection has reached the broker that it expected')
})
