import { argumentsOf } from './arguments.ts'
import { queueThroughput } from './groups/queues.ts'
import { settling } from './groups/settle.ts'
import { JavaProgram } from './java-program.ts'
import { kafkaJars } from './peers/jars.ts'
import { startKafka } from './peers/kafka.ts'
import { startLograft, withPeers } from './peers/peer.ts'
import { report } from './report.ts'

const usage = `
Consumer groups and share groups in lograft and in Apache Kafka, on this machine, in one run. Prints tables and keeps them in bench/results.

    npm run bench:groups -- --kafka FOLDER          FOLDER/libs holds Kafka's jars, or gets them by Maven; or KAFKA_HOME
    npm run bench:groups -- --kafka FOLDER --quick --only queues,settle
`

const values = argumentsOf(usage, {
  kafka: { type: 'string' },
  quick: { type: 'boolean', default: false },
  only: { type: 'string' },
})
process.env.LOGRAFT_LOG_LEVEL ??= 'warn'

async function compareWithKafka(classPath: string): Promise<void> {
  const java = new JavaProgram(classPath, 'groups/GroupLoad.java')
  const peers = { lograft: startLograft, peer: (count: number) => startKafka(classPath, count) }
  try {
    await withPeers(peers, 1, (ours, theirs) => {
      const contest = { java, ours, theirs }
      const suites = { queues: queueThroughput(contest), settle: settling(contest) }
      return report('groups.json', suites, { ...values, usesDisk: false })
    })
  } finally {
    await java.stop()
  }
}

const folder = values.kafka ?? process.env.KAFKA_HOME
if (folder === undefined) throw new Error('name a folder for Apache Kafka: --kafka FOLDER, or KAFKA_HOME')
const found = await kafkaJars(folder)
if ('missing' in found) process.stdout.write(`${found.missing}\n`)
else await compareWithKafka(found.classPath)
