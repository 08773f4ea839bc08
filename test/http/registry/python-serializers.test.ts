// @needs python
// @release
/**
 * confluent-kafka's serializers for Python, unmodified. LOGRAFT_PYTHON names a different interpreter that has them.
 */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { notInstalled, toolsDirectory } from '../../install/cache.ts'
import { whole } from '../../support/whole.ts'
import { run } from '../../wire/clients.ts'
import { startHttp } from '../fixture.ts'

const { LOGRAFT_PYTHON: python = join(toolsDirectory, 'python/bin/python') } = process.env
const script = fileURLToPath(new URL('./serializers.py', import.meta.url))
const modules = ['avro', 'json_schema', 'protobuf'].map((name) => `confluent_kafka.schema_registry.${name}`)
const isHere = spawnSync(python, ['-c', `import ${modules.join(', ')}`]).status === 0
const skip = !isHere && notInstalled("Confluent's serializers")

t.test('each registers, writes, reads, evolves, is refused and resolves references', { skip }, async (t) => {
  const { url } = await startHttp(t)
  const { stdout } = await run(python, [script, url])
  const referring = { address: { city: 'Oslo' } }
  t.match(
    JSON.parse(stdout.toString()),
    whole({
      avro: { read: { id: 7 }, referring, versions: [1, 2], refused: 409 },
      json: { read: { id: 7 }, referring, versions: [1, 2], refused: 409 },
      protobuf: { read: { id: 7, customer: 'Ada' }, versions: [1, 2], refused: 409 },
    }),
  )
})

t.test(
  'serializers get the rules of a schema, find it by a GUID in a header, and use contexts',
  { skip },
  async (t) => {
    const { url } = await startHttp(t)
    const { stdout } = await run(python, [script.replace('serializers.py', 'contracts.py'), url])
    const plain = { isHidden: false, headers: [], read: { owner: 'Grace' } }
    const [hidden, headers] = [{ ...plain, isHidden: true }, ['__value_schema_id']]
    t.strictSame(JSON.parse(stdout.toString()), {
      ...{ latest: hidden, byMetadata: hidden, configured: hidden },
      guid: { ...hidden, headers },
      registeredGuid: { ...plain, headers },
      context: plain,
      contexts: ['.', '.shop'],
    })
  },
)
