// @needs debian kafka
// @release
/** Clients ignore the attribute bit of a batch with delayed records. go.test.ts shows that for those in Go. */
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { Client } from '../../client/client.ts'
import { codecs } from '../../src/records/codecs.ts'
import { kafkaJars, shortRunFlags } from '../support/java.ts'
import { startBroker } from '../support/process-cluster.ts'
import { attempt, missing, run } from './clients.ts'
import { kafkajsDigest, kafkaPythonDigest, kcatDigest } from './readers.ts'
import { Digester } from './text.ts'

t.setTimeout(180_000)

const { bootstrap } = await startBroker(t)
const client = new Client({ bootstrap })
t.teardown(() => client.close())
const topic = 'jobs'
await client.admin().createTopics([{ name: topic, partitions: 1 }])
const written = new Digester()
const headers = { 'lograft-deliver-at': `${Date.now() + 3_600_000}` }
for (const compression of codecs) {
  // The large batch is validated on a thread.
  for (const value of ['small', 'large'.repeat(80_000)]) {
    await client.producer({ compression }).send({ topic, key: compression, value, headers })
    written.add(0, compression, value)
  }
}

async function javaDigest(): Promise<unknown> {
  const source = fileURLToPath(new URL('./java/Digest.java', import.meta.url))
  const { stdout } = await run('java', [
    ...shortRunFlags,
    '-cp',
    kafkaJars.classPath,
    source,
    bootstrap,
    topic,
    '1',
  ])
  return JSON.parse(String(stdout).trim().split('\n').at(-1) ?? '')
}

for (const [name, digest, skip] of [
  ['Java', javaDigest, kafkaJars.skip],
  ['librdkafka', kcatDigest, missing('kcat')],
  ['kafka-python', kafkaPythonDigest, missing('kafka')],
  ['kafkajs', kafkajsDigest, false],
] as const)
  t.test(`${name} reads delayed records at once`, { skip }, async (t) => {
    t.strictSame(await digest({ bootstrap, topic, partitions: 1, records: written.count }), written.digest())
  })

t.test('librdkafka does not retry a malformed time', { skip: missing('kcat') }, async (t) => {
  const words = ['-b', bootstrap, '-P', '-t', topic, '-H', 'lograft-deliver-at=soon']
  t.match(await attempt('kcat', words, { input: 'a\n' }), { code: 1, stderr: /failed to validate record/ })
})

t.test('a share group gets none of them', async (t) => {
  await client.producer().send({ topic, key: 'ready', value: '' })
  const worker = client.shareConsumer({
    groupId: 'workers',
    discardFailed: true,
    topics: [topic],
    from: 'beginning',
  })
  t.equal(await new Promise((resolve) => void worker.run(({ key }) => resolve(String(key)))), 'ready')
})
