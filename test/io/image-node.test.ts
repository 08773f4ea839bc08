// @needs image
// Node's internals change between versions, and the container image has a newer one.
/** Runs the tests that docs/internals/architecture.md#native-code names for sockets and files on the image's Node. */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { baseImageNode } from '../docker/tools.ts'

const node = join(baseImageNode, 'bin/node')
const skip = !existsSync(node) && 'not installed: npm run test:install -- image'

for (const name of [
  'contract/net',
  'io/address-race',
  'io/node-net',
  'io/node-tls',
  'io/page-cache-calls',
  'io/direct-writer',
]) {
  t.test(`test/${name}.test.ts passes on the image's Node`, { skip }, async (t) => {
    const file = fileURLToPath(new URL(`../${name}.test.js`, import.meta.url))
    // tap names a test's directory after the arguments too. This one keeps it apart from a concurrent run of that file.
    const { status, stdout, stderr } = spawnSync(node, [file, 'image-node'], {
      encoding: 'utf8',
      timeout: 120_000,
    })
    t.equal(status, 0, 'exit status', { stdout, stderr })
  })
}
