// @slow

import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { build } from 'esbuild'
import t from 'tap'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { built } from '../../support/build.ts'

/** Its messages are large enough for a compression thread, whose script a bundle lacks. */
const contents = `import { Kafka } from './index.js'
const producer = new Kafka({ brokers: [process.argv[2]], connectionTimeout: 10000 }).producer()
producer.connect().then(async () => {
  for (const compression of [1, 2, 3])
    await producer.send({ topic: process.argv[3], compression, messages: [{ value: 'v'.repeat(500000) }] })
  await producer.disconnect()
})`

const banners = {
  cjs: '',
  esm: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);",
}

t.test('an application that is bundled into one file sends compressed messages', async (t) => {
  const cluster = await startCluster({ topics: ['cjs', 'esm'] })
  t.teardown(cluster.stop)
  const directory = mkdtempSync(join(tmpdir(), 'lograft-bundle-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  for (const format of ['cjs', 'esm'] as const) {
    const outfile = join(directory, format === 'esm' ? 'app.mjs' : 'app.cjs')
    const stdin = { contents, resolveDir: built('kafkajs') }
    await build({
      stdin,
      bundle: true,
      minify: true,
      platform: 'node',
      format,
      banner: { js: banners[format] },
      outfile,
    })
    await promisify(execFile)(process.execPath, [outfile, `${cluster.bootstrap[0]}`, format])
    t.equal((await cluster.records(format)).length, 3, format)
  }
})
