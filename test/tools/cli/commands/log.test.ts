// @slow
/** `lograft log`, on the directory of a broker that has stopped. */
import { cp, open, readdir, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { rawBatch, recordsWith, varint } from '../../../records/raw-batch.ts'
import { startBroker } from '../../../support/process-cluster.ts'
import { whole } from '../../../support/whole.ts'
import { commandsFor, jsonLines, lograft } from '../executable.ts'

t.test('dump and verify', async (t) => {
  const broker = await startBroker(t)
  const { run, runWithInput } = commandsFor(broker.bootstrap)
  await run('topic', 'create', 'orders')
  await runWithInput('a\nb\n', 'produce', 'orders')
  await broker.stop()
  const partitions = join(broker.dataDir, 'partitions')
  let directory = ''
  for (const name of await readdir(partitions)) {
    const dump = await lograft(['log', 'dump', join(partitions, name), '--records', '--json'])
    t.equal(dump.code, 0)
    const records = jsonLines(dump).flatMap((batch) => batch.records as { value?: string }[])
    // The other directory is that of the cluster metadata.
    if (records.map(({ value }) => value).join() === 'a,b') directory = join(partitions, name)
  }
  t.not(directory, '', 'a dump has the records of the topic')

  for (const command of ['verify', 'dump']) {
    const empty = await lograft(['log', command, t.testdir()])
    t.match([empty.code, empty.stderr], whole([1, /has no log segments: name a data directory/]), command)
  }

  const intact = await lograft(['log', 'verify', directory, '--json'])
  t.match(
    [intact.code, jsonLines(intact)],
    whole([0, [{ segments: 1, batches: 1, records: 2, findings: 0 }]]),
  )

  const segment = (await readdir(directory)).find((name) => name.endsWith('.log')) ?? ''
  const file = await open(join(directory, segment), 'r+')
  await file.write(Buffer.from([0xff]), 0, 1, 65)
  await file.close()
  const damaged = await lograft(['log', 'verify', directory])
  t.equal(damaged.code, 1)
  t.match(damaged.stderr, /lograft: the log is damaged: copy the directory before you try to repair anything/)
})

t.test('after a kill, dump lists the records in the write-ahead log, or says that it cannot', async (t) => {
  const broker = await startBroker(t)
  const { run, runWithInput } = commandsFor(broker.bootstrap)
  await run('topic', 'create', 'orders')
  for (const value of ['a', 'b']) await runWithInput(`${value}\n`, 'produce', 'orders')
  await broker.kill()
  const partitions = join(broker.dataDir, 'partitions')
  const directory = join(
    partitions,
    (await readdir(partitions)).find((name) => !name.startsWith('00000000-')) ?? '',
  )
  const dump = (path: string) => lograft(['log', 'dump', path, '--records', '--json'])
  const [first] = jsonLines(await dump(directory))
  await truncate(String(first?.file), Number(first?.bytes))

  const copy = join(t.testdir(), 'copy')
  await cp(directory, copy, { recursive: true })
  t.match(await dump(copy), {
    code: 0,
    stderr: /newest records may be missing from \S+copy: .* only in wal\//,
  })

  const crashed = await dump(`${directory}/.`)
  t.match(jsonLines(crashed), whole([{ records: [{ value: 'a' }] }, { records: [{ value: 'b' }] }]))
  t.equal(crashed.stderr, '')
  await broker.start()
  await broker.stop()
  t.strictSame(await dump(`${directory}/.`), crashed)
})

t.test('dump and verify name malformed batches, and continue after them', async (t) => {
  const segment = join(t.testdir(), '00000000000000000000.log')
  const batches = [
    rawBatch({ leaderEpoch: 1, records: recordsWith({ value: varint(500) }) }),
    rawBatch({ leaderEpoch: 1, baseOffset: 3, records: recordsWith({ offsetDelta: varint(0) }) }),
    rawBatch({ leaderEpoch: 1, baseOffset: 6 }),
  ]
  await writeFile(segment, Buffer.concat(batches))
  const dump = await lograft(['log', 'dump', segment, '--records', '--json'])
  t.match(
    jsonLines(dump),
    whole([{ baseOffset: 0, problem: /500 bytes/ }, { baseOffset: 3 }, { records: { length: 3 } }]),
  )
  t.match([dump.code, dump.stderr], whole([1, /1 segment with invalid bytes/]))
  t.match(
    jsonLines(await lograft(['log', 'verify', segment, '--json'])),
    whole([
      { kind: 'unreadable', position: 0, detail: /record 1 of 3 is malformed/ },
      { kind: 'unreadable', detail: /offsets of its records repeat/ },
      { batches: 3, findings: 2 },
    ]),
  )
})
