// @slow runs the executable
import { readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { temporaryDirectory } from '../security/tls/fixture.ts'
import { run } from '../tools/backup/site.ts'
import { commandsFor, executable, lograft } from '../tools/cli/executable.ts'
import { quote, runPage } from './page-shell.ts'

const wholePage = readFileSync(new URL('../../docs/tiered-storage.md', import.meta.url), 'utf8')
// test/tools/restore/lost-cluster.test.ts runs the rest.
const page = wholePage.slice(0, wholePage.indexOf('## Restore a topic from the store'))

t.test('the commands of docs/tiered-storage.md print what the page says', async (t) => {
  const settings = {
    'remote.log.storage.system.enable': true,
    'lograft.remote.url': pathToFileURL(temporaryDirectory()).href,
    'remote.log.manager.task.interval.ms': 20,
  }
  const old = (await run(t, { settings, dataDir: temporaryDirectory() })).cluster
  const program = `${quote(process.execPath)} ${quote(executable)} "$@" --bootstrap ${old.bootstrap.join()}`
  t.equal(await runPage(t, page, { lograft: program }, 60_000), 1)

  const inOld = commandsFor(old.bootstrap.join())
  t.match(
    (await inOld.run('topic', 'describe', 'events')).stdout,
    /LOCAL SIZE +REMOTE SIZE\n.* 0 +4 +2 +1.7 kB +2.6 kB\n/,
  )
  const directory = temporaryDirectory()
  const reference = /It refers to records of 1 partition, 2.6 kB, that stay in file:\/\/\//
  t.match(
    (await inOld.run('backup', 'create', `${directory}/backups`, '--no-include-remote')).stdout,
    reference,
  )
  t.match((await lograft(['backup', 'verify', `${directory}/backups`])).stdout, reference)
  t.match(
    (await lograft(['backup', 'restore', `${directory}/backups`, '--data-dir', `${directory}/data`])).stdout,
    reference,
  )
  await old.stop()

  const { cluster } = await run(t, {
    settings: { ...settings, 'log.retention.check.interval.ms': 300_000 },
    dataDir: temporaryDirectory(),
  })
  const inNew = commandsFor(cluster.bootstrap.join())
  t.match(
    (await inNew.run('topic', 'restore')).stdout,
    new RegExp(`\nevents +\\S+ +${old.clusterId} +1 +2.6 kB +0-3\n$`),
  )
  t.match(await inNew.run('topic', 'restore', 'events', '--as', 'expiring', '--config', 'retention.ms=1'), {
    stdout: /^topic expiring restored from cluster .*: 1 partition, 2.6 kB\n/,
    stderr: /retention deletes 3 of them, beginning now/,
  })
  t.equal((await inNew.run('consume', 'expiring', '--exit-at-end', '--format', '%o ')).stdout, '0 1 2 ')
})
