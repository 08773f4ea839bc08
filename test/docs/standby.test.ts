// @needs linux
// @slow starts six brokers and the executable
import { readFileSync } from 'node:fs'
import t from 'tap'
import { until } from '../support/until.ts'
import { clientFor, clusterFor } from '../testkit/embedded/fixture.ts'
import { lograft, outcomeOf, start } from '../tools/cli/executable.ts'
import {
  clearOut,
  contentOf,
  goLive,
  jobOffset,
  prepare,
  runJob,
  skippedInputs,
} from '../tools/migrate/drill.ts'

t.setTimeout(300_000)

const page = readFileSync(new URL('../../docs/migration.md', import.meta.url), 'utf8')

t.test('the drill of docs/migration.md skips no work, and the old primary changes nothing', async (t) => {
  const options = { nodes: 3, security: { superUsers: ['ANONYMOUS'], acls: [] } }
  const [primary, standby] = [await clusterFor(t, options), await clusterFor(t, options)]
  const [follow = [], status = [], promote = []] = [
    ...page.matchAll(/^(?:\$ )?lograft (.*standby:9092.*)/gm),
  ].map(([, line = '']) =>
    line
      .replace('primary:9092', primary.bootstrap.join())
      .replace('standby:9092', standby.bootstrap.join())
      .split(' '),
  )
  const [application, client] = [clientFor(t, primary), clientFor(t, standby)]
  await prepare(application)
  const copier = start(follow)
  t.teardown(() => copier.kill('SIGKILL'))
  const ended = outcomeOf(copier)
  const isComplete = async () =>
    /read-only standby of .*: 4 topics, .* old/.test((await lograft(status)).stdout)
  await until('the topics exist', async () => (await client.admin().listTopics()).length === 4, 60_000)
  await until('the standby is complete', isComplete, 60_000)
  await t.rejects(client.producer().send({ topic: 'inputs', value: 'early' }), /read-only standby/)
  const job = Promise.allSettled([runJob(application, async () => {})])
  await until('offsets follow', async () => (await jobOffset(client)) > 30, 60_000)

  await Promise.all(primary.brokers.map((broker) => broker.kill()))
  copier.kill('SIGSTOP')
  await application.close({ timeoutMs: 0 })
  await job
  t.match(await lograft(promote), { code: 0, stdout: /^promoted 4 topics: /m })
  await goLive(client)
  t.strictSame(await skippedInputs(client), [])
  t.notMatch((await lograft(status)).stdout, 'standby')
  const before = await contentOf(client)

  await Promise.all(primary.brokers.map((broker) => broker.restart()))
  await clearOut(clientFor(t, primary))
  copier.kill('SIGCONT')
  for (const outcome of [await ended, await lograft(follow)])
    t.match(outcome, { code: 1, stderr: /this migration has ended/ })
  t.strictSame(await contentOf(client), before)
})
