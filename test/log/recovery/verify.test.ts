import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { nodeWorld } from '../../../src/io/node-world.ts'
import { FilePool } from '../../../src/log/files/file-pool.ts'
import { batchesOf, segmentFiles } from '../../../src/log/recovery/dump.ts'
import { verify } from '../../../src/log/recovery/verify.ts'
import { openLog } from '../../../src/log/segmented-log.ts'
import * as batch from '../../../src/records/batch.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import { whole } from '../../support/whole.ts'

const world = nodeWorld()
const expandedBytesMax = 1_000_000

/** A partition of three segments after a clean close. */
async function closedLog(): Promise<string> {
  const directory = `${mkdtempSync(join(tmpdir(), 'lograft-verify-'))}/partition`
  t.teardown(() => rmSync(join(directory, '..'), { recursive: true, force: true }))
  const log = await openLog({
    world,
    directory,
    files: new FilePool({ disk: world.disk, openMax: 16 }),
    settings: {
      segmentBytesMax: 2048,
      segmentMs: Number.POSITIVE_INFINITY,
      preallocatedBytesMax: 4096,
      indexIntervalBytes: 1024,
      indexBytesMax: 1_048_576,
      expandedBytesMax,
      producerExpirationMs: Number.POSITIVE_INFINITY,
      producersMax: 100,
    },
  })
  log.appendControlEntry({ kind: 'epochStart', leaderId: 1 }, 1)
  for (let i = 0; i < 12; i++) {
    const builder = new BatchBuilder({ codec: i % 2 === 0 ? 'gzip' : 'none' })
    for (let n = 0; n < 3; n++) {
      builder.append({
        key: null,
        value: Buffer.from(String(i * n).repeat(250)),
        headers: [],
        timestamp: 1000 + i,
      })
    }
    const bytes = builder.build()
    batch.stamp(bytes, 0, { baseOffset: log.end, leaderEpoch: 1 })
    log.append(bytes)
  }
  log.stage()
  await log.sync()
  await log.close()
  return directory
}

const segmentsIn = (directory: string) => readdirSync(directory).filter((name) => name.endsWith('.log'))
const check = (path: string) => verify({ disk: world.disk, path, expandedBytesMax })

t.test('an intact log has no findings', async (t) => {
  const directory = await closedLog()
  t.ok(segmentsIn(directory).length >= 3)
  t.match(await check(directory), whole({ batches: 12, records: 36, findings: [] }))
  t.match(await check(join(directory, '..')), { batches: 12 }, 'also from a directory above')
  const offsets: number[] = []
  for (const segment of segmentFiles(world.disk, directory)) {
    for await (const { summary } of batchesOf(world.disk, segment)) offsets.push(summary.baseOffset)
  }
  t.strictSame(offsets, [0, 3, 6, 9, 12, 15, 18, 21, 24, 27, 30, 33])
})

t.test('a file that a broker truncates meanwhile is read to its end', async (t) => {
  const [segment] = segmentFiles(world.disk, await closedLog())
  if (segment === undefined) throw new Error('the log has a segment')
  const batches = batchesOf(world.disk, { ...segment, bytes: segment.bytes + 100 })
  let next = await batches.next()
  while (next.done !== true) next = await batches.next()
  t.equal(next.value, null)
})

t.test('each kind of damage is found at its position, and no file changes', async (t) => {
  const original = await closedLog()
  const damaged = async (damage: (directory: string) => void) => {
    const directory = join(mkdtempSync(join(tmpdir(), 'lograft-verify-')), 'p')
    cpSync(original, directory, { recursive: true })
    damage(directory)
    const before = readdirSync(directory).map((name) => readFileSync(join(directory, name)))
    const { findings } = await check(directory)
    t.same(
      readdirSync(directory).map((name) => readFileSync(join(directory, name))),
      before,
      'files are as they were',
    )
    rmSync(join(directory, '..'), { recursive: true })
    return findings
  }
  const flip = (path: string, at: number) => {
    const bytes = readFileSync(path)
    bytes[at] = (bytes[at] ?? 0) ^ 4
    writeFileSync(path, bytes)
  }
  const names = segmentsIn(original)
  const last = names.at(-1) ?? ''
  t.match(
    await damaged((directory) => flip(join(directory, names[1] ?? ''), 100)),
    whole([{ kind: 'damage', position: 0, detail: /checksum/ }]),
  )
  t.match(
    await damaged((directory) => {
      const path = join(directory, names[0] ?? '')
      for (const at of [100, readFileSync(path).length - 5]) flip(path, at)
    }),
    whole([{ position: 0 }, { kind: 'damage', path: /00\.log$/, detail: /checksum/ }]),
    'the second corrupt batch of a segment is found too',
  )
  t.match(
    await damaged((directory) => rmSync(join(directory, 'journal'))),
    whole([{ kind: 'damage', detail: /journal is missing/ }]),
  )
  t.match(
    await damaged((directory) => {
      for (const name of names) rmSync(join(directory, name))
    }),
    whole([{ kind: 'damage', detail: /ends at offset 0, and was durable up to 36/ }]),
  )
  t.match(
    await damaged((directory) => rmSync(join(directory, names[1] ?? ''))),
    whole([{ kind: 'damage', detail: /comes next/ }]),
  )
  t.match(
    await damaged((directory) => rmSync(join(directory, names[0] ?? ''))),
    whole([{ kind: 'damage', detail: /begins at 0, but its first segment at 15/ }]),
  )
  t.match(
    await damaged((directory) => truncateSync(join(directory, last), 70)),
    whole([
      { kind: 'damage', detail: /short/ },
      { kind: 'damage', detail: /was durable up to 36/ },
    ]),
  )
  t.match(
    await damaged((directory) => writeFileSync(join(directory, last), Buffer.alloc(30, 7), { flag: 'a' })),
    whole([{ kind: 'torn', detail: /short/ }]),
    'nothing above the barrier was acknowledged',
  )
  t.match(
    await damaged((directory) => flip(join(directory, names[0] ?? ''), 15)),
    whole([{ kind: 'damage', detail: /epoch/ }]),
  )
  t.match(
    await damaged((directory) => writeFileSync(join(directory, 'barrier'), 'nonsense')),
    whole([{ kind: 'damage', path: /barrier$/ }]),
  )
})

t.test('a torn journal is reported and left unchanged', async (t) => {
  const directory = await closedLog()
  const path = join(directory, 'journal')
  const torn = Buffer.concat([readFileSync(path), Buffer.from([1, 2, 3])])
  writeFileSync(path, torn)
  const { findings, records } = await check(directory)
  t.match(findings, {
    length: 1,
    0: { kind: 'torn', detail: '3 bytes after the last complete control entry' },
  })
  t.equal(records, 36)
  t.same(readFileSync(path), torn)
})
