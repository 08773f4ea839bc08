// @slow starts brokers in processes of their own
/** A broker without the settings of tiered storage loads none of its code. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import { Client } from '../../client/client.ts'
import type { Settings } from '../support/broker-process.ts'
import { newDirectory } from '../support/directory.ts'
import { startBroker } from '../support/process-cluster.ts'

/** The bundle starts a broker from one script, whose lazy modules no hook can see. */
const executable = fileURLToPath(new URL('../../src/tools/cli/lograft.ts', import.meta.url))

const moduleOf = (source: string): string => `data:text/javascript,${encodeURIComponent(source)}`

/** Uses a broker, and returns the files of src/remote and the AWS packages that it has loaded. */
async function loadedBy(t: Test, settings: Settings): Promise<string[]> {
  const log = join(newDirectory(t), 'loaded')
  const hooks = moduleOf(`import { appendFileSync } from 'node:fs'
    export function load(url, context, next) {
      if (url.startsWith('file:')) appendFileSync(${JSON.stringify(log)}, url + '\\n')
      return next(url, context)
    }`)
  const nodeFlags = [
    '--import',
    moduleOf(`import { register } from 'node:module'; register(${JSON.stringify(hooks)})`),
  ]
  const broker = await startBroker(t, settings, { executable, nodeFlags, http: true })
  await using client = new Client({ bootstrap: broker.bootstrap })
  await client.producer().send({ topic: 'orders', value: 'a' })
  for await (const { value } of client.consumer({ topics: ['orders'], from: 'beginning', stopAtEnd: true }))
    t.equal(String(value), 'a')
  t.equal((await fetch(`${broker.http}/metrics`)).status, 200)
  const urls = readFileSync(log, 'utf8').trim().split('\n')
  return urls.filter((url) => /\/src\/remote\/|node_modules\/(aws4|@aws-sdk)\//.test(url))
}

t.test('a bare broker loads nothing of it', async (t) => {
  t.strictSame(await loadedBy(t, {}), [])
})

t.test('a broker with a directory loads it, but not S3', async (t) => {
  const url = pathToFileURL(newDirectory(t)).href
  const loaded = String(
    await loadedBy(t, { 'remote.log.storage.system.enable': true, 'lograft.remote.url': url }),
  )
  t.match(loaded, 'remote-tier.ts')
  t.notMatch(loaded, /stores\/s3\/|aws4/)
})
