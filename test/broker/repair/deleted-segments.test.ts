// @needs kafka debian
// @release
/** Three real brokers each lose a different old segment. After a restart of all, Java and librdkafka read every record. */
import { execFile } from 'node:child_process'
import { readdirSync, rmSync } from 'node:fs'
import { promisify } from 'node:util'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { kafkaJars } from '../../support/java.ts'
import { startProcessCluster } from '../../support/process-cluster.ts'
import { executable } from '../../support/processes.ts'
import { until } from '../../support/until.ts'
import { missing } from '../../wire/clients.ts'

t.setTimeout(600_000)

const perClient = 300
const values = Array.from({ length: 2 * perClient }, (_, n) => `${n}`.padEnd(10_000, '.'))
const lines = (some: readonly string[]): string => some.map((value) => `${value}\n`).join('')

async function run(program: string, args: string[], input = ''): Promise<{ stdout: string; stderr: string }> {
  const running = promisify(execFile)(program, args, { maxBuffer: 1 << 26 })
  running.child.stdin?.end(input)
  return await running
}

for (const when of ['stopped', 'running'] as const) {
  t.test(
    `the segments are deleted under ${when} brokers`,
    { skip: kafkaJars.skip || missing('kcat'), timeout: 300_000 },
    async (t) => {
      const cluster = await startProcessCluster({ count: 3 }, t)
      const { bootstrap, nodes } = cluster
      const client = new Client({ bootstrap })
      t.teardown(() => client.close({ timeoutMs: 0 }))
      const configs = { 'segment.bytes': `${1 << 20}` }
      const [topic] = await client
        .admin()
        .createTopics([{ name: 'ledger', partitions: 1, replicationFactor: 3, configs }])
      const kcat = ['-b', bootstrap, '-t', 'ledger']
      const java = ['--bootstrap-server', bootstrap, '--topic', 'ledger']
      await run(
        'kcat',
        ['-P', ...kcat, '-X', 'enable.idempotence=true', '-X', 'batch.size=50000'],
        lines(values.slice(0, perClient)),
      )
      await kafkaJars.run('org.apache.kafka.tools.ConsoleProducer', java, lines(values.slice(perClient)))
      const segmentsOn = ({ dataDir }: { dataDir: string }): string[] => {
        const directory = `${dataDir}/partitions/${topic?.topicId}-0`
        return readdirSync(directory)
          .filter((name) => name.endsWith('.log'))
          .sort()
          .map((name) => `${directory}/${name}`)
      }
      await until('all replicas have the old segments', () =>
        nodes.every((node) => segmentsOn(node).length >= 6),
      )

      const stopAll = () => Promise.all(nodes.map((node) => node.stop()))
      if (when === 'stopped') await stopAll()
      for (const [at, node] of nodes.entries()) rmSync(segmentsOn(node)[2 * at] ?? '')
      if (when === 'running') await stopAll()
      await cluster.start(1, 2, 3)

      const byLibrdkafka = await run('kcat', ['-C', '-e', ...kcat, '-X', 'check.crcs=true'])
      t.ok(byLibrdkafka.stdout === lines(values), 'librdkafka reads every record')
      const byJava = await kafkaJars.run('org.apache.kafka.tools.consumer.ConsoleConsumer', [
        ...[...java, '--partition', '0', '--offset', 'earliest', '--max-messages', `${values.length}`],
      ])
      t.ok(String(byJava.stdout) === lines(values), 'Java reads every record')
      await until('all are repaired', () =>
        nodes.every(({ events }) => events.some(({ event }) => event === 'partition.repaired')),
      )
      for (const { dataDir, events } of nodes) {
        t.notOk(events.some(({ event }) => event === 'partition.quarantined'))
        t.match((await run(process.execPath, [executable, 'log', 'verify', dataDir])).stderr, / 0 findings/)
      }
    },
  )
}
