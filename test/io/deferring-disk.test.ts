import { deepEqual } from 'node:assert/strict'
import t from 'tap'
import { Faulted, FileHeld, OutOfResources } from '../../src/base/errors.ts'
import { windowsDisk } from '../../src/io/windows-disk.ts'
import type { Disk } from '../../src/io/world.ts'
import { overwriteFile, readWholeFile } from '../../src/log/files/whole-file.ts'
import { SimDisk } from '../../src/testkit/world/sim-disk.ts'
import { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'
import fc from '../support/fast-check.ts'
import { HoldingDisk } from '../support/holding-disk.ts'

const write = (disk: Disk, path: string, text: string): void =>
  overwriteFile({ disk, files: disk }, path, [Buffer.from(text)])
const contents = (disk: Disk): string[] =>
  disk.list('/d').map((name) => `${name}=${readWholeFile({ disk, files: disk }, `/d/${name}`)}`)

function holding(...paths: string[]) {
  const [raw, clock, held] = [new SimDisk().mount(), new VirtualClock(), new Set(paths)]
  raw.mkdir('/d')
  write(raw, '/d/a', 'A')
  write(raw, '/d/b', 'B')
  return { raw, clock, held, disk: windowsDisk(new HoldingDisk(raw, (path) => held.has(path)), clock) }
}

for (const path of ['/d/a', '/d/b']) {
  t.test(`a rename shows at once, and is durable only when ${path} is released`, async (t) => {
    const { raw, clock, held, disk } = holding(path)
    disk.rename('/d/a', '/d/b')
    t.strictSame(contents(disk), ['b=A'])
    await Promise.all([t.rejects(disk.syncFolder('/d/.'), FileHeld), clock.advance(5000)])
    t.strictSame(contents(raw), ['a=A', 'b=B'])
    clock.setTimer(3010, () => held.clear())
    const [synced] = await Promise.all([disk.syncFolder('/d').then(() => contents(raw)), clock.advance(5000)])
    t.strictSame(synced, ['b=A'])
  })
}

t.test('held garbage delays no sync, and is removed in the background', async (t) => {
  const { raw, clock, held, disk } = holding('/d/a')
  disk.remove('/d/a', { isGarbage: true })
  await disk.syncFolder('/d')
  await clock.advance(60_000)
  t.throws(() => disk.open('/d/a', 'create'), FileHeld)
  t.throws(() => disk.rename('/d', '/e'), FileHeld)
  held.clear()
  await clock.advance(500)
  t.strictSame(raw.list('/d'), ['b'])
})

t.test('nothing changes in a directory after its lock is released', async (t) => {
  const { raw, clock, held, disk } = holding('/d/a')
  const lock = disk.lock('/d/lock')
  disk.remove('/d/a')
  const syncing = t.rejects(disk.syncFolder('/d'), /unlocked/)
  lock?.release()
  held.clear()
  await Promise.all([syncing, clock.advance(5000)])
  t.ok(raw.stat('/d/a'))
})

t.test('the number of deferred changes is bounded', async (t) => {
  const { raw, held, disk } = holding()
  const removeHeld = (path: string): void => {
    raw.open(path, 'create').close()
    held.add(path)
    disk.remove(path)
  }
  for (let count = 0; count < 10_000; count++) removeHeld(`/d/${count}`)
  const error = t.throws(() => removeHeld('/d/a'), Faulted)
  t.notOk(error instanceof OutOfResources, 'callers do not repeat a removal')
})

t.test(
  'whatever is held, an operation acts as on a plain disk, or throws FileHeld and changes nothing',
  async (t) => {
    const path = fc.constantFrom('/d/a', '/d/b', '/d/c')
    const step = fc.tuple(fc.constantFrom('write', 'remove', 'rename', 'hold', 'release'), path, path)
    const property = fc.property(fc.array(step, { minLength: 30 }), async (steps) => {
      const { raw, clock, held, disk } = holding()
      const model = holding().raw
      for (const [at, [kind, one, other]] of steps.entries()) {
        try {
          for (const target of [disk, model]) {
            if (kind === 'write') write(target, one, `${at}`)
            if (kind === 'remove') target.remove(one)
            if (kind === 'rename' && target.stat(one) !== null) target.rename(one, other)
          }
        } catch (error) {
          if (!(error instanceof FileHeld) || kind === 'remove') throw error
        }
        if (kind === 'hold') held.add(one)
        if (kind === 'release' && held.delete(one) && one === other) await clock.advance(500)
        deepEqual(contents(disk), contents(model))
      }
      held.clear()
      await disk.syncFolder('/d')
      deepEqual(contents(raw), contents(model))
    })
    await t.resolves(fc.assert(property))
  },
)
