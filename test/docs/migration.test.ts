// @integration needs Kafka's jars
import { readFileSync } from 'node:fs'
import t from 'tap'
import { startCluster } from '../../src/embedded/embedded.ts'
import { executable } from '../cli/executable.ts'
import { startApacheKafka } from '../wire/apache-kafka.ts'
import { kafkaJars, patienceMs } from '../wire/java.ts'
import { quote, runPage } from './page-shell.ts'

t.setTimeout(4 * patienceMs)
t.comment(`timeout=${4 * patienceMs}`)

const page = readFileSync(new URL('../../../docs/migration.md', import.meta.url), 'utf8')

t.test(
  'docs/migration.md moves records and offsets from Apache Kafka and to it',
  { skip: kafkaJars.skip },
  async (t) => {
    const cluster = await startCluster()
    t.teardown(() => cluster.stop())
    const kafka = await startApacheKafka(t, 'PLAINTEXT', {
      'offsets.topic.num.partitions': 1,
      'group.initial.rebalance.delay.ms': 0,
    })
    // Scanning the class path for plug-ins, and 30 partitions for Connect's own topics, only slow the start.
    const faster =
      'plugin.discovery = service_load\noffset.storage.partitions = 1\nstatus.storage.partitions = 1\n'
    const local = page
      .replaceAll('kafka:9092', kafka)
      .replaceAll('lograft:9092', cluster.bootstrap.join(','))
      .replace(/^# mirror.properties\n/m, `$&${faster}`)
    const mirrorMaker = kafkaJars.javaArguments('org.apache.kafka.connect.mirror.MirrorMaker', [])
    const programs = {
      lograft: `${quote(process.execPath)} ${quote(executable)} "$@"`,
      'connect-mirror-maker.sh': `java ${mirrorMaker.map(quote).join(' ')} "$@"`,
    }
    t.equal(await runPage(t, local, programs, patienceMs), 6)
  },
)
