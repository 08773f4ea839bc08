// @slow runs commands as processes
/** The short shell examples of several pages. readme.test.ts runs the README's program. */
import { readFileSync, writeFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { Client } from '../../client/client.ts'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { newDirectory } from '../support/directory.ts'
import { freePorts, freePortsAt } from '../support/ports.ts'
import { lograft } from '../tools/cli/executable.ts'
import { lograftCommand, lograftFor, quote, runPage } from './page-shell.ts'

const patienceMs = 30_000

/** The text from this heading to the next one below the title. */
function sectionOf(path: string, heading: string): string {
  const page = readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')
  return page.split(/^(?=##)/m).find((section) => section.startsWith(heading)) ?? ''
}

async function brokerOn(t: Test, dataDir: string): Promise<BrokerProcess> {
  const broker = new BrokerProcess({ id: 1, dataDir })
  t.teardown(() => broker.kill())
  await broker.start()
  return broker
}

t.test('README.md: a snapshot replaces its records, without waiting for a retention check', async (t) => {
  await using cluster = await startCluster({ settings: { 'log.retention.check.interval.ms': 300_000 } })
  const example = sectionOf('README.md', '## How it works')
    .replaceAll('npx lograft', 'lograft')
    .replace(/^(.*?) +# prints (.*)/m, '```\n```console\n$$ $1\n$2')
  t.equal(await runPage(t, example, { lograft: lograftFor(cluster.bootstrap) }, patienceMs), 1)
})

t.test('README.md: the cluster survives a killed broker', async (t) => {
  const port = 1000 * (await freePortsAt([92, 93, 94])) + 92
  const section = sectionOf('README.md', '## Kill a broker')
  const dev = /`npx lograft (dev .*?)`/.exec(section)?.[1]
  const start = [
    '~~~sh',
    `${dev} --port ${port} --no-http > dev.log 2>&1 &`,
    '~~~',
    '~~~console',
    '$ cat dev.log',
    // The broker must stay down until a slow reader has reached the last command.
    '...which restarts after 1 h...',
    '~~~',
  ].join('\n')
  const example = section
    .replaceAll('npx lograft', 'lograft')
    .replace('PID_OF_BROKER_3', () => `$(awk '$1 == 3 { print $2 }' dev.log)`)
  const programs = {
    dev: lograftCommand.replace('"$@"', () => 'dev "$@"'),
    lograft: lograftFor([`127.0.0.1:${port}`]),
  }
  t.equal(await runPage(t, `${start}\n${example}`, programs, patienceMs), 7)
})

t.test('backup.md: the second backup copies one record, and restores both', async (t) => {
  await using cluster = await startCluster()
  const example = sectionOf('docs/backup.md', '# Backup').replace(
    /produce orders|create backups/g,
    `$& --bootstrap ${cluster.bootstrap.join(',')}`,
  )
  t.equal(await runPage(t, example, { lograft: lograftCommand }, patienceMs), 6)
  const { bootstrap } = await brokerOn(t, `${t.testdirName}/restored`)
  t.match(await lograft(['consume', 'orders', '--exit-at-end', '--bootstrap', bootstrap]), {
    stdout: 'desk\nlamp\n',
  })
})

t.test('security.md: HTTP needs the token, except for the probes', async (t) => {
  const [port, httpPort] = await freePorts(2)
  const example = sectionOf('docs/security.md', '## Open HTTP')
    .replace(/9092|8081/g, (shown) => String(shown === '9092' ? port : httpPort))
    .replace('curl', "curl --noproxy '*'")
  t.equal(await runPage(t, example, { lograft: lograftCommand }, patienceMs), 3)
})

t.test('security.md: the commands set three quotas', async (t) => {
  await using cluster = await startCluster()
  const example = sectionOf('docs/security.md', '## Set a quota')
  await runPage(t, example, { lograft: lograftFor(cluster.bootstrap) }, patienceMs)
  const { stdout } = await lograft(['quota', 'list', '--bootstrap', cluster.bootstrap.join(',')])
  for (const text of ['consumer_byte_rate', 'alice', 'connection_creation_rate']) t.match(stdout, text)
})

t.test('recovery.md: a repair loses only the damaged record', async (t) => {
  const directory = newDirectory(t)
  const broker = await brokerOn(t, `${directory}/data`)
  await using client = new Client({ bootstrap: broker.bootstrap })
  const [topic] = await client.admin().createTopics([{ name: 'orders' }])
  for (const value of ['desk', 'lamp']) await client.producer().send({ topic: 'orders', value })
  await broker.stop()
  const segment = `${directory}/data/partitions/${topic?.topicId}-0/00000000000000000000.log`
  writeFileSync(segment, readFileSync(segment, 'latin1').replace('desk', 'DESK'), 'latin1')
  const example = `~~~sh\ncd ${quote(directory)}\n~~~\n${sectionOf('docs/recovery.md', '### Repair the only')}`
  t.equal(await runPage(t, example, { lograft: lograftCommand }, patienceMs), 4)
})
