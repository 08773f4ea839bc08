// @slow runs each example as a process
import t from 'tap'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { blocksOf, runExample } from '../client/pages.ts'

t.test('the examples of docs/tables.md print what the page shows', async (t) => {
  await using cluster = await startCluster({ http: true })
  const outputs: string[] = []
  for (const code of blocksOf('tables.md', 'js')) {
    const local = code
      .replace('127.0.0.1:9092', cluster.bootstrap.join())
      .replace('http://127.0.0.1:8081', cluster.brokers[0]?.http ?? '')
    outputs.push(await runExample(local))
  }
  t.strictSame(outputs, blocksOf('tables.md', 'text'))
  t.equal(outputs.length, 3)
})
