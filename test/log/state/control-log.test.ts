import t from 'tap'
import { type ControlLogRecord, decodeEntry, encodeEntry } from '../../../src/log/state/control-log-format.ts'
import { whole } from '../../support/whole.ts'
import { append, Bench, directory, flush, startEpoch } from '../fixture.ts'

t.test('the format of the journal', async (t) => {
  const place = { offset: 90, position: 97, epoch: 3 }
  const golden: [string, ControlLogRecord][] = [
    [
      '0000001d 4e16f227 00 000000000000005a 0000000000000061 00000003 000000000000005b',
      { kind: 'base', base: { ...place, start: 91 } },
    ],
    ['00000009 f687baf1 04 0000000000000061', { kind: 'truncate', position: 97 }],
    [
      '00000019 4c349b03 01 000000000000005a 0000000000000061 00000003 00000002',
      { kind: 'controlEntry', placed: { ...place, controlEntry: { kind: 'epochStart', leaderId: 2 } } },
    ],
    [
      '0000001d 5396d9b9 03 000000000000005a 0000000000000061 00000003 000000000000005b',
      { kind: 'controlEntry', placed: { ...place, controlEntry: { kind: 'logStart', offset: 91 } } },
    ],
    [
      `0000002d 82221f7b 05 000000000000005a 0000000000000061 00000003 00000007 0001 0000000380000003
        0001 0000000000000003`,
      {
        kind: 'controlEntry',
        placed: {
          ...place,
          controlEntry: { kind: 'voters', voters: [7 * 2 ** 31 + 3], outgoing: [3], revision: 7 },
        },
      },
    ],
  ]
  for (const [hex, entry] of golden) {
    const bytes = encodeEntry(entry)
    t.equal(bytes.toString('hex'), hex.replace(/\s/g, ''), entry.kind)
    t.same(decodeEntry(bytes, 0), { entry, next: bytes.length }, entry.kind)
    t.equal(decodeEntry(bytes.subarray(0, -1), 0), null, 'torn')
  }
})

t.test('the disk ids that earlier releases have stored with the voters are skipped', async (t) => {
  const hex = `00000043 0b7db644 02 000000000000005a 0000000000000061 00000003 0001 00000001 0001 00000002
    0002 00000000000000000000000000000000 11111111222243338444555555555555`
  const stored = Buffer.from(hex.replace(/\s/g, ''), 'hex')
  const controlEntry = { kind: 'voters', voters: [1], outgoing: [2], revision: 0 } as const
  const entry = {
    kind: 'controlEntry',
    placed: { offset: 90, position: 97, epoch: 3, controlEntry },
  } as const
  t.same(decodeEntry(stored, 0), { entry, next: stored.length })
  const withoutDisks = Buffer.concat([stored.subarray(8, -34), Buffer.alloc(2)])
  t.same(encodeEntry(entry).subarray(8), withoutDisks)
})

t.test('a log without records still knows its epoch and its voters, also after a restart', async (t) => {
  const bench = new Bench()
  let log = await bench.open()
  startEpoch(log, 4)
  log.appendControlEntry({ kind: 'voters', voters: [1, 5], outgoing: [1, 2], revision: 0 }, 4)
  for (let i = 0; i < 20; i++) append(log, { count: 2 })
  await flush(log)
  await log.advanceLogStart(40)
  for (const how of ['now', 'after a restart'] as const) {
    if (how === 'after a restart') {
      bench.losePower()
      log = await bench.open()
    }
    t.match(log, whole({ start: 40, end: 40, endPosition: 42, lastEpoch: 4, segmentSummaries: [] }), how)
    t.equal(log.epochBefore(42), 4, how)
    t.match(
      log.controlEntriesBetween(0, 99).at(-1)?.controlEntry,
      whole({ kind: 'voters', voters: [1, 5], outgoing: [1, 2], revision: 0 }),
      how,
    )
  }
  append(log)
  await flush(log)
  t.equal(log.positionOf(40), 42)
  t.same(
    bench.mount.list(directory).filter((name) => name.endsWith('.log')),
    ['00000000000000000040.log'],
  )
})

t.test('the journal is compacted, so it does not grow with the number of control entries', async (t) => {
  const bench = new Bench()
  const log = await bench.open()
  startEpoch(log)
  for (let i = 0; i < 400; i++) {
    append(log)
    log.appendControlEntry({ kind: 'logStart', offset: log.end - 1 }, 1)
    if (i % 20 !== 19) continue
    await flush(log)
    await log.advanceLogStart(log.end - 1)
  }
  t.ok((bench.mount.stat(`${directory}/journal`)?.size ?? 0) < 8192)
  t.equal(log.endPosition, 801)
  await log.close()
  t.equal((await bench.open()).endPosition, 801)
})
