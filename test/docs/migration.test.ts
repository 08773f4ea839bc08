// @needs kafka
// @release
import { readFileSync } from 'node:fs'
import t from 'tap'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { kafkaJars, patienceMs } from '../support/java.ts'
import { startApacheKafka } from '../support/kafka.ts'
import { executable } from '../tools/cli/executable.ts'
import { quote, runPage } from './page-shell.ts'

t.setTimeout(4 * patienceMs)

const read = (name: string) => readFileSync(new URL(`../../docs/${name}`, import.meta.url), 'utf8')
/** standby.test.ts runs the section on standbys. */
const page = read('migration.md').replace(/^## A standby.*?(?=^## )/ms, '')

/** The topics and groups that the page supposes. */
const before = `
~~~sh
lograft topic create orders --config retention.ms=86400000 --bootstrap kafka:9092
printf 'paid\\nshipped\\n' | lograft produce orders --bootstrap kafka:9092
lograft group reset-offsets billing --topic orders --to 1 --bootstrap kafka:9092
lograft topic create invoices --partitions 2 --config max.message.bytes=5000000 --config retention.ms=86400000 --config lograft.value.schema.validation=false --bootstrap lograft:9092
printf 'a:%01500000d\\nb:80\\n' 120 | lograft produce invoices --partition 0 --key-separator : --bootstrap lograft:9092
lograft consume invoices --group accounting --exit-at-end --bootstrap lograft:9092
~~~
`

/** Extra commands that run after those of the page. They check what the migration back to Kafka has copied. */
const after = `
~~~console
$ lograft consume invoices --exit-at-end --format '%k\\n' --bootstrap kafka:9092
a
b
$ lograft topic describe invoices --bootstrap kafka:9092
topic invoices ...retention.ms=86400000...
$ lograft group describe accounting --bootstrap kafka:9092
group accounting ...
  TOPIC     PARTITION  COMMITTED  END  LAG ...
  invoices  0          2          2    0 ...
  invoices  1          0          0    0 ...
~~~
`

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
    const local = (before + page + after)
      .replaceAll('kafka:9092', kafka)
      .replaceAll('lograft:9092', cluster.bootstrap.join(','))
      .replace(/^# mirror.properties\n/m, `$&${faster}`)
    const mirrorMaker = kafkaJars.javaArguments('org.apache.kafka.connect.mirror.MirrorMaker', [])
    const programs = {
      lograft: `${quote(process.execPath)} ${quote(executable)} "$@"`,
      'connect-mirror-maker.sh': `java ${mirrorMaker.map(quote).join(' ')} "$@"`,
    }
    t.equal(await runPage(t, local, programs, patienceMs), 8)
  },
)
