// @needs node
// @release
/** Both clients for Node, unmodified, with schemas that refer to others. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'
import { notInstalled, toolsDirectory } from '../../install/cache.ts'
import { startHttp } from '../fixture.ts'

const script = fileURLToPath(new URL('./node-clients.cjs', import.meta.url))
const installed = join(toolsDirectory, 'registry/node_modules')
const skip = !existsSync(installed) && notInstalled("the registry's clients for Node")

for (const [title, client, modules] of [
  ['@kafkajs/confluent-schema-registry 3', 'confluent-schema-registry-3', 'node_modules'],
  ['@kafkajs/confluent-schema-registry 4', '@kafkajs/confluent-schema-registry', 'node_modules'],
  ['@confluentinc/schemaregistry', '@confluentinc/schemaregistry', installed],
] as const) {
  t.test(`${title} writes and reads with references in each format`, { skip }, async (t) => {
    const { url } = await startHttp(t)
    const { stdout } = await promisify(execFile)(process.execPath, [script, url, client, resolve(modules)])
    t.strictSame(JSON.parse(stdout), { AVRO: 'Oslo', JSON: 'Oslo', PROTOBUF: 'Oslo' })
  })
}
