/** The time of kafkajs-tests.ts in a new process, from before the start of the broker until the process has ended. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { startKafka } from '../peers/kafka.ts'
import type { Row, Suite } from '../report.ts'

const program = fileURLToPath(new URL('./kafkajs-tests.js', import.meta.url))

async function secondsOf(env: Record<string, string>): Promise<number> {
  const startMs = performance.now()
  try {
    await promisify(execFile)(process.execPath, ['--test-reporter=tap', program], {
      env: { ...process.env, ...env },
    })
  } catch (error) {
    // A test may fail on Kafka now and then, which must not cost the whole measurement.
    const failed = (error as { stdout?: string }).stdout?.match(/^not ok .*/gm) ?? []
    if (env.KAFKA_BROKERS === '' || failed.length === 0) throw error
    process.stderr.write(`failed on Kafka, and counted all the same: ${failed.join('; ')}\n`)
  }
  return (performance.now() - startMs) / 1000
}

/** Kafka gets the settings that Testcontainers gives it. Formatting its folder and stopping it are not counted. */
async function secondsOnKafka(classPath: string, env: Record<string, string>): Promise<number> {
  const settings = { 'offsets.topic.num.partitions': '1', 'transaction.state.log.num.partitions': '1' }
  const kafka = await startKafka(classPath, 1, { settings })
  try {
    return kafka.readyMs / 1000 + (await secondsOf({ ...env, KAFKA_BROKERS: kafka.bootstrap }))
  } finally {
    await kafka.stop()
  }
}

export const kafkajsSuite =
  (classPath: string | null): Suite =>
  async ({ isQuick }) => {
    const rows: Row[] = []
    for (const fetchWaitMs of isQuick ? ['100'] : ['default', '100']) {
      const env = { FETCH_WAIT_MS: fetchWaitMs, KAFKA_BROKERS: '' }
      const ours = await secondsOf(env)
      const theirs = classPath === null ? Number.NaN : await secondsOnKafka(classPath, env)
      rows.push({
        'kafkajs maxWaitTimeInMs': fetchWaitMs,
        'lograft s': ours.toFixed(2),
        'Kafka s': theirs.toFixed(2),
        ratio: (ours / theirs).toFixed(3),
      })
    }
    return rows
  }
