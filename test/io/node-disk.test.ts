import fs, { readdirSync, utimesSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Faulted } from '../../src/base/errors.ts'
import { NodeDisk } from '../../src/io/node-disk.ts'
import type { File } from '../../src/io/world.ts'
import { newDirectory } from '../support/directory.ts'

const directory = newDirectory(t)
const isWindows = process.platform === 'win32'
const skip = (isWindows || !fs.existsSync('/dev/fd')) && 'platform: no /dev/fd'

t.test('descriptors are closed after the calls that still use them', { skip }, async (t) => {
  const disk = new NodeDisk()
  const open = (): number => readdirSync('/dev/fd').length
  const before = open()
  const files = Array.from({ length: 50 }, (_, i) => disk.open(join(directory, `file-${i}`), 'create'))
  for (const file of files) file.write([Buffer.from('x')], 0)
  const busy = files.map((file) => Promise.all([file.sync(), file.readAsync(Buffer.alloc(1), 0)]))
  for (const file of files) file.close()
  await Promise.all(busy)
  await disk.syncFolder(directory)
  t.equal(open(), before)
})

t.test('a truncated file keeps the time of its last write', async (t) => {
  const disk = new NodeDisk()
  const path = join(directory, 'cut')
  const file = disk.open(path, 'create')
  file.write([Buffer.from('abc')], 0)
  const longAgo = new Date('2001-02-03T04:05:06Z')
  utimesSync(path, longAgo, longAgo)
  file.truncate(1)
  t.match(disk.stat(path), { size: 1, modifiedMs: longAgo.getTime() })
  file.close()
})

t.test('the system’s error is the cause of a Faulted', async (t) => {
  const disk = new NodeDisk()
  const error = await disk.syncFolder(join(directory, 'none')).catch((caught: unknown) => caught)
  t.ok(error instanceof Faulted)
  t.match(error, { source: 'disk', cause: { code: 'ENOENT' } })
  t.throws(() => disk.open(directory, 'write'), /EISDIR/, {
    skip: isWindows && 'platform: Windows opens directories',
  })
})

/** Until the test ends, close(2) releases its descriptor and reports EIO, as NFS does for a write that has failed. */
function failCloses(t: Test): void {
  const { closeSync } = fs
  const replace = (replacement: typeof closeSync): void => {
    fs.closeSync = replacement
    syncBuiltinESMExports()
  }
  replace((fd) => {
    closeSync(fd)
    throw Object.assign(new Error('EIO: i/o error, close'), { code: 'EIO' })
  })
  t.teardown(() => replace(closeSync))
}

t.test('a failed close is a disk fault of the next sync of that file', { skip }, async (t) => {
  const disk = new NodeDisk()
  const open = (): number => readdirSync('/dev/fd').length
  const before = open()
  const calls: Record<string, (file: File) => unknown> = {
    idle: () => {},
    writing: (file) => file.writeAsync([Buffer.from('x')], 0),
    reading: (file) => file.readAsync(Buffer.alloc(1), 0),
    syncing: (file) => file.sync(),
    direct: (file) => file.writeThrough?.(Buffer.alloc(4096), 0),
  }
  await t.test('closing', async (t) => {
    failCloses(t)
    for (const [name, call] of Object.entries(calls)) {
      const file = disk.open(join(directory, name), 'create')
      const pending = call(file)
      file.close()
      await pending
    }
    disk.lock(join(directory, 'lock'))?.release()
    await t.rejects(disk.syncFolder(directory), { source: 'disk', cause: { code: 'EIO' } })
  })
  t.equal(open(), before)
  for (const name of Object.keys(calls)) {
    const file = disk.open(join(directory, name), 'write')
    await t.rejects(file.sync(), { source: 'disk', cause: { code: 'EIO' } }, name)
    await t.resolves(file.sync(), 'like the kernel, it reports the error once')
    file.close()
  }
})

t.test('mkdir succeeds if another process creates the directory right after its parent', async (t) => {
  const { mkdirSync } = fs
  const parent = join(directory, 'contested')
  const path = join(parent, 'child')
  const replace = (replacement: typeof mkdirSync): void => {
    fs.mkdirSync = replacement
    syncBuiltinESMExports()
  }
  replace((made) => {
    mkdirSync(made)
    if (made === parent) mkdirSync(path)
    return undefined
  })
  t.teardown(() => replace(mkdirSync))
  t.doesNotThrow(() => new NodeDisk().mkdir(path))
})
