// @slow runs the example of the manual
import t from 'tap'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { blocksOf, runExample } from '../pages.ts'

t.test('the example in docs/client.md prints what the page says', async (t) => {
  const cluster = await startCluster({ topics: ['visits'] })
  t.teardown(cluster.stop)
  const [code = ''] = blocksOf('client.md', 'js', 'OpenTelemetry')
  t.equal(
    await runExample(code.replace('127.0.0.1:9092', cluster.bootstrap.join())),
    blocksOf('client.md', 'text', 'OpenTelemetry')[0],
  )
})
