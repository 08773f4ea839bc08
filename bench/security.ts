import { argumentsOf } from './arguments.ts'
import { kafkaJars } from './peers/jars.ts'
import { report } from './report.ts'
import { aclCost } from './security/acls.ts'
import { quotaAccuracy } from './security/quotas.ts'
import { tlsThroughput } from './security/tls.ts'

const usage = `
The cost of security in lograft and in Apache Kafka, on this machine, in one run. Prints tables and keeps them in bench/results.

    npm run bench:security -- --kafka FOLDER          FOLDER/libs holds Kafka's jars, or gets them by Maven; or KAFKA_HOME
    npm run bench:security -- --kafka FOLDER --quick --only tls
`

const values = argumentsOf(usage, {
  kafka: { type: 'string' },
  quick: { type: 'boolean', default: false },
  only: { type: 'string' },
})
process.env.LOGRAFT_LOG_LEVEL ??= 'warn'

const folder = values.kafka ?? process.env.KAFKA_HOME
if (folder === undefined) throw new Error('name a folder for Apache Kafka: --kafka FOLDER, or KAFKA_HOME')
const found = await kafkaJars(folder)
if ('missing' in found) process.stdout.write(`${found.missing}\n`)
else
  await report(
    'security.json',
    {
      tls: tlsThroughput(found.classPath),
      quotas: quotaAccuracy(found.classPath),
      acls: aclCost(found.classPath),
    },
    values,
  )
