// @needs python
// @release
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { notInstalled, toolsDirectory } from '../install/cache.ts'
import { clusterFor } from '../testkit/embedded/fixture.ts'
import { run } from './clients.ts'

const { LOGRAFT_PYTHON: python = join(toolsDirectory, 'python/bin/python') } = process.env
const script = fileURLToPath(new URL('./python/recreate.py', import.meta.url))
const skip = !existsSync(python) && notInstalled('confluent-kafka')

t.test(
  'librdkafka continues on a re-created topic whose predecessor had higher epochs',
  { skip },
  async (t) => {
    const cluster = await clusterFor(t, { nodes: 3, topics: ['orders'] })
    for (let round = 0; round < 3; round++) await (await cluster.leader('orders')).restart()
    const args = JSON.stringify({ bootstrap: cluster.bootstrap.join(), topic: 'orders' })
    await cluster.leader('orders')
    const { stdout } = await run(python, [script, args])
    const values = ['a', 'b', 'c', 'd']
    t.strictSame(JSON.parse(stdout.toString()), { sent: values, received: values })
  },
)
