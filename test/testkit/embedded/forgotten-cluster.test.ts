// @slow starts test runners
/** A cluster that a failed test has not stopped does not keep its runner alive; elsewhere a cluster keeps its program alive. */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import t from 'tap'

const embedded = fileURLToPath(new URL('../../../src/testkit/embedded/embedded.ts', import.meta.url))
const program = `
  const { startCluster } = await import(${JSON.stringify(embedded)})
  const cluster = await startCluster({ nodes: 3, http: true })
  await (await fetch(cluster.brokers[0].http + '/subjects')).json()
  console.log('started')
`

/** Runs the program and then `rest`, until the process ends. */
function run(rest: string, env: Record<string, string>) {
  const { status, stdout } = spawnSync(process.execPath, ['--input-type=module', '--eval', program + rest], {
    env,
    encoding: 'utf8',
    timeout: 60_000,
  })
  return { status, stdout }
}

const underTest = { NODE_TEST_CONTEXT: 'child-v8' }

t.test('in a test process it may be forgotten', async (t) => {
  t.strictSame(run('', underTest), { status: 0, stdout: 'started\n' })
})

t.test('in a test process its client may be forgotten, too, and what is awaited completes', async (t) => {
  const client = fileURLToPath(new URL('../../../client/client.ts', import.meta.url))
  const withClient = `
    const { Client } = await import(${JSON.stringify(client)})
    const client = new Client({ bootstrap: cluster.bootstrap, requestTimeoutMs: 90_000 })
    await client.admin().createTopics([{ name: 'orders' }])
    const producer = client.producer({ lingerMs: 50 })
    await producer.send({ topic: 'orders', value: 'paid' })
    const [{ partitions }] = await client.admin().describeTopics(['orders'])
    await cluster.brokers.find(({ nodeId }) => nodeId === partitions[0].leader).stop()
    await producer.send({ topic: 'orders', value: 'shipped' })
    for await (const { value } of client.consumer({ topics: ['orders'], from: 'beginning', stopAtEnd: true }))
      console.log(String(value))
  `
  t.strictSame(run(withClient, underTest), { status: 0, stdout: 'started\npaid\nshipped\n' })
})

t.test('a program lives as long as its cluster', async (t) => {
  // An unreferenced timer fires only while something else keeps the event loop turning.
  const countTurns = 'let turns = 0; setInterval(() => ++turns === 1000 && process.exit(7), 1).unref()'
  t.equal(run(countTurns, {}).status, 7)
})
