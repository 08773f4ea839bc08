// @slow starts the executable
import { join } from 'node:path'
import t from 'tap'
import { startCluster } from '../../../../src/testkit/embedded/embedded.ts'
import { whole } from '../../../support/whole.ts'
import { commandsFor, jsonLines } from '../executable.ts'

t.test('a topic is described without its offsets while its leader cannot commit', async (t) => {
  const cluster = await startCluster({ topics: ['orders'] })
  t.teardown(() => cluster.stop())
  const { run } = commandsFor(cluster.bootstrap.join(','))
  cluster.faults.failRequests({ api: 'ListOffsets', error: 'OFFSET_NOT_AVAILABLE' })
  const config = join(
    t.testdir({ 'client.properties': 'default.api.timeout.ms=3000\n' }),
    'client.properties',
  )
  const outcome = await run('topic', 'describe', 'orders', '--json', '--command-config', config)
  t.match(outcome, { code: 0, stderr: /the end offsets are unknown, because a leader cannot commit/ })
  t.match(
    jsonLines(outcome),
    whole([{ topicId: /^[0-9a-f-]{36}$/, details: [{ leader: 1, start: null, end: null }] }]),
  )
})
