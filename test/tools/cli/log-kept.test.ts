// @integration starts the executable many times
/** `lograft log kept` and `log recover`, with copies of a running broker's replicas. */
import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { newDirectory } from '../../support/directory.ts'
import { startProcessCluster } from '../../support/process-cluster.ts'
import { commandsFor, lograft } from './executable.ts'

const cluster = await startProcessCluster({ count: 1 }, t)
const node = cluster.node(1)
const { run, runWithInput, json } = commandsFor(cluster.bootstrap)
const valuesOf = async (topic: string) =>
  (await run('consume', topic, '--exit-at-end')).stdout.replaceAll('\n', '')

await run('topic', 'create', 'orders')
for (const line of ['a', 'b', 'c']) await runWithInput(line, 'produce', 'orders')
const [{ topicId } = {}] = await json('topic', 'describe', 'orders')
const replica = `${String(topicId)}-0`
await node.stop()
const copy = join(node.dataDir, 'damaged', `${replica}.1000`)
cpSync(join(node.dataDir, 'partitions', replica), copy, { recursive: true })
await node.start()

t.test('a repeated recovery appends only what earlier runs have not', async (t) => {
  const recover = (...flags: string[]) => run('log', 'recover', copy, '--yes', ...flags)
  const files = readdirSync(copy)
  t.match(await recover('--from-offset', '1', '--dry-run'), { stdout: /Would append 2 records/ })
  t.strictSame(readdirSync(copy), files, 'a dry run notes nothing')
  t.match(await recover('--from-offset', '1'), { stdout: /Appended 2 records/ })
  t.match(await recover('--from-offset', '1'), { stdout: /Appended 0 records/, stderr: /log discard/ })
  t.match(await recover('--from-offset', '0'), { stdout: /Appended 1 record / })
  t.equal(await valuesOf('orders'), 'abcbca')

  await run('topic', 'create', 'other')
  await recover('--topic', 'other', '--from-offset', '0')
  await recover('--topic', 'other', '--from-offset', '0')
  t.equal(await valuesOf('other'), 'abc', 'each topic gets them once')

  const later = join(newDirectory(t), 'damaged', `${replica}.2000`)
  cpSync(copy, later, { recursive: true })
  const plan = await json('log', 'recover', later, '--topic', 'other', '--from-offset', '0', '--dry-run')
  t.match(plan, [{ records: 3 }], 'the notes do not apply to a later copy of the same files')
})

t.test('a recovery that has failed can be repeated', async (t) => {
  await run('topic', 'create', 'keyed', '--config', 'cleanup.policy=compact')
  const words = [
    'log',
    'recover',
    copy,
    '--topic',
    'keyed',
    '--from-offset',
    '0',
    '--yes',
    '--bootstrap',
    cluster.bootstrap,
  ]
  t.match(await lograft(words), { code: 1 }, 'the records have no keys')
  await run('topic', 'alter', 'keyed', '--config', 'cleanup.policy=delete')
  t.match(await lograft(words), { code: 0 })
  t.equal(await valuesOf('keyed'), 'abc')
})
