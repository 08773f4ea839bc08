import { argumentsOf } from './arguments.ts'
import { leaks } from './kit/leaks.ts'
import { restore } from './kit/restore.ts'
import { kafkajsSuite } from './kit/suite.ts'
import { kafkaJars } from './peers/jars.ts'
import { report } from './report.ts'

const usage = `
The test kit: a suite of kafkajs tests compared with Apache Kafka, a restore compared with a start, and what 200 clusters leave
behind. Prints tables and keeps them in bench/results.

    npm run bench:kit -- --kafka FOLDER               FOLDER/libs holds Kafka's jars, or gets them by Maven; or KAFKA_HOME
    npm run bench:kit -- --quick --only restore,leaks
`

const values = argumentsOf(usage, {
  kafka: { type: 'string' },
  quick: { type: 'boolean', default: false },
  only: { type: 'string' },
})

const folder = values.kafka ?? process.env.KAFKA_HOME
const found =
  folder === undefined
    ? { missing: 'without --kafka FOLDER only lograft is measured' }
    : await kafkaJars(folder)
if ('missing' in found) process.stderr.write(`${found.missing}\n`)
await report(
  'kit.json',
  { restore, leaks, suite: kafkajsSuite('missing' in found ? null : found.classPath) },
  { ...values, usesDisk: false },
)
