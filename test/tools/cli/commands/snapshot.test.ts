// @slow starts the executable dozens of times
/** `lograft snapshot` */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { devNull } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Client } from '../../../../client/client.ts'
import { startBroker } from '../../../support/process-cluster.ts'
import { whole } from '../../../support/whole.ts'
import { commandsFor, jsonLines, lograft } from '../executable.ts'

const { bootstrap } = await startBroker(t)
const { run, runWithInput, json } = commandsFor(bootstrap)
const directory = t.testdir()
const state = join(directory, 'state')
const restored = join(directory, 'restored')
const fails = async (t: Test, code: number, message: RegExp, ...words: string[]) => {
  const outcome = await lograft([...words, '--bootstrap', bootstrap])
  t.match([outcome.code, outcome.stderr], whole([code, message]), words.join(' '))
}

await run(
  'topic',
  'create',
  'carts',
  '--partitions',
  '1',
  '--config',
  'cleanup.policy=snapshot',
  '--config',
  'lograft.snapshot.undo.ms=0',
)
await runWithInput('a\nb\nc\n', 'produce', 'carts')

t.test('save, list and restore', async (t) => {
  t.equal((await run('snapshot', 'list', 'carts')).stdout, 'no snapshots\n')
  writeFileSync(state, Buffer.alloc(2_000_000, 'state'))
  const place = ['carts', '--partition', '0']
  t.equal(
    (await run('snapshot', 'save', ...place, '--offset', '2', '--file', state)).stdout,
    'snapshot of carts-0 at offset 2, 2000000 bytes, saved\n',
  )
  const row = { topic: 'carts', partition: 0, offset: 2, sizeBytes: 2_000_000, savedAt: /^20\d\d-.*Z$/ }
  t.match(await json('snapshot', 'list', 'carts'), whole([row]))
  t.match(
    (await run('snapshot', 'list', 'carts')).stdout,
    /^PARTITION +OFFSET +BYTES +SAVED\n0 +2 +2000000 +20/,
  )
  t.match(await json('snapshot', 'restore', ...place, '--file', restored), whole([row]))
  t.ok(readFileSync(restored).equals(readFileSync(state)))

  t.match(
    (await run('topic', 'retention', 'carts')).stdout,
    / when the oldest snapshot kept contains it +-\n/,
  )

  const [saved] = jsonLines(
    await runWithInput('piped', 'snapshot', 'save', ...place, '--offset', '3', '--file', '-', '--json'),
  )
  t.match(saved, { ...row, offset: 3, sizeBytes: 5 })
  const piped = await run('snapshot', 'restore', ...place, '--file', '-', '--json')
  t.equal(piped.stdout, 'piped')
  t.match(JSON.parse(piped.stderr), { offset: 3 }, 'the summary leaves stdout to the snapshot')
  t.equal((await run('consume', 'carts', '--exit-at-end')).stdout, '', 'the records are removed')
})

t.test('errors', async (t) => {
  const save = ['snapshot', 'save', 'carts', '--partition', '0']
  const restore = ['snapshot', 'restore', 'carts', '--partition', '0']
  const before = readdirSync(directory)
  await fails(t, 1, /offset 9 is above the high watermark 3/, ...save, '--offset', '9', '--file', state)
  await fails(t, 1, /a snapshot at offset 3 exists/, ...save, '--offset', '1', '--file', state)
  await fails(
    t,
    1,
    /--file: .*none cannot be read: ENOENT/,
    ...save,
    '--offset',
    '3',
    '--file',
    join(directory, 'none'),
  )
  await fails(t, 2, /--offset.* not specified/, ...save, '--file', state)
  await fails(
    t,
    2,
    /none with number 7/,
    'snapshot',
    'restore',
    'carts',
    '--partition',
    '7',
    '--file',
    restored,
  )
  await fails(
    t,
    1,
    /no snapshot at offset 1: lograft snapshot list/,
    ...restore,
    '--offset',
    '1',
    '--file',
    restored,
  )
  await fails(
    t,
    1,
    /--file: .* cannot be written: ENOENT/,
    ...restore,
    '--file',
    join(directory, 'no', 'directory'),
  )
  t.same(readdirSync(directory), before, 'no file is left behind')
})

t.test(
  'a script of 0.7 that marks offsets with the null device needs no flag, unlike other empty input',
  async (t) => {
    await run('topic', 'create', 'marks', '--partitions', '1', '--config', 'cleanup.policy=snapshot')
    await runWithInput('1\n2\n', 'produce', 'marks')
    const save = ['snapshot', 'save', 'marks', '--partition', '0']
    t.match((await run(...save, '--offset', '1', '--file', devNull)).stdout, 'saved')
    writeFileSync(state, '')
    await fails(t, 1, /is empty, so no snapshot was saved/, ...save, '--offset', '2', '--file', state)
  },
)

t.test('save says when the covered records will go', async (t) => {
  await using client = new Client({ bootstrap })
  await run('topic', 'create', 'meters', '--partitions', '1', '--config', 'cleanup.policy=snapshot')
  await client.producer().sendAll(Array.from({ length: 5 }, () => ({ topic: 'meters', value: '1' })))
  const save = async (offset: number, ...flags: string[]) => {
    const words = ['snapshot', 'save', 'meters', '-p', '0', '--offset', `${offset}`, '--file', '-', ...flags]
    return (await runWithInput('state', ...words)).stderr
  }
  const alter = (configs: Record<string, string | number>) =>
    client.admin().alterConfigs({ type: 'topic', name: 'meters' }, configs)
  const [, due = ''] =
    /^the records below offset 1 will be deleted in 1 d, at (\S+) \S+\n$/.exec(await save(1)) ?? []
  t.ok(Math.abs(Date.parse(due) - Date.now() - 86_400_000) < 600_000, due)
  t.match(await save(2), /below offset 2 will be deleted in 1 d.*; those below offset 1 may go sooner/)
  await alter({ 'lograft.snapshot.undo.ms': 0 })
  t.equal(await save(3), 'the records below offset 3 are deleted now\n')
  await alter({ 'lograft.snapshot.keep': 2, 'lograft.snapshot.pin.groups': 'audit' })
  t.match(
    await save(4, '--name', 'totals'),
    /once .*default\/1 cover them too, .* 1 newer snapshot, .*\(audit\)/,
  )
  t.match(await save(5, '--name', 'totals', '--keep-history'), /stay, because totals\/1 keeps the history/)
})

t.test('an empty state needs a flag, and can be discarded within the undo period', async (t) => {
  const configs = ['--config', 'cleanup.policy=snapshot', '--config', 'lograft.snapshot.undo.ms=1h']
  await run('topic', 'create', 'ledger', '--partitions', '1', ...configs)
  await runWithInput('1\n2\n', 'produce', 'ledger')
  const place = ['ledger', '--partition', '0']
  const save = ['snapshot', 'save', ...place, '--offset', '2', '--file', state]
  writeFileSync(state, '')
  await fails(t, 1, /is empty, so no snapshot was saved.*replace the records.*--allow-empty/, ...save)
  await run(...save, '--allow-empty')
  t.match(
    (await run('topic', 'retention', 'ledger')).stdout,
    /lograft.snapshot.undo.ms=3600000.*next deletion in .*held back by undo period/s,
  )
  t.equal(
    (await run('snapshot', 'discard', ...place)).stdout,
    'snapshot of ledger-0 at offset 2, 0 bytes, discarded\n',
  )
  await fails(t, 1, /has no snapshot at offset 2/, 'snapshot', 'discard', ...place, '--offset', '2')
  await fails(t, 1, /records below offset 3 are deleted/, 'snapshot', 'discard', 'carts', '--partition', '0')
})

t.test("a table's names and keys can be read, and a name can be retired", async (t) => {
  await using client = new Client({ bootstrap })
  for (const version of [1, 2]) {
    await using table = await client.table('seats', {
      initial: () => 0,
      evolve: (count) => count + version,
      snapshot: { name: 'counts', keepHistory: false, version, minVersion: () => 1, every: 1 },
    })
    await table.update('zoë', () => ['booked'])
  }
  t.match((await run('snapshot', 'list', 'seats')).stdout, /NAME +VERSION\n.* counts +1\n.* counts +2\n/)
  t.match(
    await json('snapshot', 'get', 'seats', 'zoë'),
    whole([
      { version: 1, state: 1 },
      { version: 2, state: 4 },
    ]),
  )
  t.match(
    (await run('topic', 'retention', 'seats')).stdout,
    /counts\/1 holds the log from offset 0, retired after 168 h/,
  )
  await fails(
    t,
    1,
    /choose one of counts\/1, counts\/2/,
    'snapshot',
    'discard',
    'seats',
    '-p',
    '0',
    '--name',
    'counts',
  )
  await run('snapshot', 'retire', 'seats', '--name', 'counts/2')
  t.match(await client.snapshots.series('seats'), whole([{ version: 1 }]))
  await fails(t, 1, /pass --name with one of counts\/1/, 'snapshot', 'discard', 'seats', '-p', '0')
  await client.snapshots.save({ topic: 'seats', partition: 0, offset: 2, name: 'counts', content: 'junk' })
  await fails(t, 1, /counts\/1 of seats-0 was not saved by a table/, 'snapshot', 'get', 'seats', 'zoë')
  await fails(
    t,
    1,
    /would be lost.*--allow-loss/s,
    'snapshot',
    'retire',
    'carts',
    '--name',
    'default',
    '--yes',
  )
  await run('snapshot', 'retire', 'carts', '--name', 'default', '--allow-loss')
  const grow = ['topic', 'alter', 'seats', '--partitions', '2']
  await fails(t, 2, /stop every table.*nothing was changed.*--yes/s, ...grow)
  t.match((await run(...grow, '--yes')).stderr, /partitionOfKey\(key, 1\)/)
})

t.test('reset-offsets refuses a group that continues from snapshots', async (t) => {
  await using client = new Client({ bootstrap })
  await client.admin().createTopics([{ name: 'usage', configs: { 'cleanup.policy': 'snapshot' } }])
  const states = { initial: () => ({}), restore: () => ({}), save: () => '' }
  const consumer = await client.snapshots.consumer({
    topics: ['usage'],
    groupId: 'totals',
    stopAtEnd: true,
    ...states,
  })
  await consumer.run(() => {})
  const ways = /To skip a bad record.*lograft snapshot discard usage --name totals\/1/s
  await fails(t, 1, ways, 'group', 'reset-offsets', 'totals', '--shift-by', '1')
})

t.test('an empty snapshot at the log start offset lets a consumer read what remains', async (t) => {
  await using client = new Client({ bootstrap })
  const topic = 'partial'
  await client.admin().createTopics([{ name: topic, partitions: 1 }])
  await client.producer().sendAll(['a', 'b'].map((value) => ({ topic, value })))
  await client.admin().deleteRecords([{ topic, partition: 0, before: 1 }])
  await client.admin().alterConfigs({ type: 'topic', name: topic }, { 'cleanup.policy': 'snapshot' })
  const seen: unknown[] = []
  const read = async () => {
    await using consumer = await client.snapshots.consumer({
      topics: [topic],
      name: 'report',
      stopAtEnd: true,
      restore: ({ sizeBytes }) => void seen.push(sizeBytes),
    })
    for await (const { value } of consumer) seen.push(String(value))
  }
  await t.rejects(read(), { code: 'NO_OFFSET' })
  const place = [topic, '--name', 'report', '--partition', '0']
  await runWithInput('', 'snapshot', 'save', ...place, '--offset', '1', '--file', '-', '--allow-empty')
  await read()
  t.strictSame(seen, [0, 'b'])
})
