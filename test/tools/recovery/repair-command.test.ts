// @slow runs a broker and commands in processes
/** `lograft log repair`, as docs/recovery.md describes it. */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { FrameBuilder, fileIdBytes } from '../../../src/log/wal/frames.ts'
import { whole } from '../../support/whole.ts'
import { jsonLines, lograft } from '../cli/executable.ts'
import { filled, Processes } from './processes.ts'

t.test('the damaged range is listed and given up, and everything else is kept', async (t) => {
  const cluster = await new Processes(1).launch(t)
  const { dataDir } = cluster.node(1)
  const repair = (...words: string[]) => lograft(['log', 'repair', dataDir, ...words])
  await cluster.fill()
  const [corrupt = '', missing = ''] = await cluster.withClient(async (client) => {
    const topics = await client
      .admin()
      .createTopics(['corrupt', 'missing'].map((name) => ({ name, partitions: 1 })))
    return topics.map(({ topicId }) => `${dataDir}/partitions/${topicId}-0`)
  })
  for (const value of ['first', 'second', 'third']) await cluster.produce(value, 'corrupt')
  await cluster.produce('a', 'missing')
  await cluster.node(1).stop()
  t.match(await repair(), { code: 0, stderr: /Checked 6 logs: none is damaged/ })

  const segment = `${corrupt}/00000000000000000000.log`
  const damaged = Buffer.from(readFileSync(segment, 'latin1').replace('second', 'SECOND'), 'latin1')
  writeFileSync(segment, damaged)
  rmSync(missing, { recursive: true })
  t.match(
    jsonLines(await repair('--dry-run', '--json')),
    whole([
      { topic: 'corrupt', lost: [{ firstOffset: 1, lastOffset: 1 }], nextOffset: 3, isEndKnown: true },
      { topic: 'missing', nextOffset: 0, isEndKnown: false },
    ]),
  )
  t.match(await repair(), { code: 2, stderr: /nothing was changed/ })
  t.strictSame(readFileSync(segment), damaged)

  const continueAt = (offset: string) =>
    repair('--topic', 'missing', '--partition', '0', '--next-offset', offset, '--yes')
  t.match(await continueAt('20'), { code: 0, stderr: /Repaired 1 log\.\n/ })
  t.match(await continueAt('50'), { code: 0, stdout: /the next offset is 50/ }, 'also for an intact log')
  t.match(await repair('--yes'), { code: 0, stdout: /^corrupt-0: .*offsets 1 to 1 are lost\n$/ })
  const kept = readdirSync(corrupt).filter((name) => name.endsWith('.cut'))
  t.match(
    kept.map((name) => readFileSync(`${corrupt}/${name}`, 'latin1')),
    whole([/SECOND/]),
  )

  await cluster.start(1)
  t.strictSame([await cluster.produce('fourth', 'corrupt'), await cluster.produce('b', 'missing')], [3, 50])
  t.strictSame(await cluster.consume('corrupt'), ['first', 'third', 'fourth'])
  t.strictSame(await cluster.contents(), filled)
})

t.test('start and repair name a corrupt write-ahead log in plain words', async (t) => {
  const cluster = await new Processes(1).launch(t)
  const { dataDir } = cluster.node(1)
  await cluster.node(1).stop()
  const id = Buffer.alloc(fileIdBytes, 1)
  const frame = new FrameBuilder(Buffer.alloc(4096), 0)
  frame.add(Buffer.from('t-0'), { position: 0, previousCrc: 0, appendedMs: 0, batches: [] })
  // An intact frame follows a page that was lost.
  const content = Buffer.concat([Buffer.alloc(4096), frame.finish(id)])
  mkdirSync(`${dataDir}/wal`, { recursive: true })
  writeFileSync(`${dataDir}/wal/${'0'.repeat(20)}-${id.toString('hex')}.wal`, content)

  const refusal = { code: 1, stderr: /^lograft: the write-ahead log \S+ is corrupt at byte 0/m }
  t.match(await lograft(['start', '--data-dir', dataDir, '--port', '0', '--no-http']), refusal, 'start')
  t.match(await lograft(['log', 'repair', dataDir, '--dry-run']), refusal, 'repair')
})

t.test('an only replica that is lost during a move is not said to be restored', async (t) => {
  const cluster = await new Processes(3).launch(t)
  const single = { topic: 'single', partition: 0 }
  const topicId = await cluster.withClient(async (client) => {
    const admin = client.admin()
    const [topic] = await admin.createTopics([{ name: 'single', partitions: 1, replicationFactor: 1 }])
    await admin.alterPartitionReassignments([{ ...single, replicas: [1] }])
    await admin.awaitReassignments([single])
    await cluster.produce('a', 'single')
    await cluster.node(3).stop()
    await admin.alterPartitionReassignments([{ ...single, replicas: [3] }])
    return topic?.topicId ?? '?'
  })
  await cluster.node(1).stop()
  const { dataDir } = cluster.node(1)
  for (const name of readdirSync(`${dataDir}/partitions`))
    if (name.startsWith(topicId)) rmSync(`${dataDir}/partitions/${name}`, { recursive: true })
  t.match(await lograft(['log', 'repair', dataDir, '--dry-run']), { code: 0, stderr: /would exit with 1/ })
  t.match(await lograft(['log', 'repair', dataDir, '--yes']), {
    code: 1,
    stdout: /single-0: .*was being reassigned.*An only replica is lost during a move/,
  })
})
