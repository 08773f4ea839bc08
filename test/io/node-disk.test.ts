import { mkdtempSync, readdirSync, rmSync, utimesSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { Faulted } from '../../src/base/errors.ts'
import { NodeDisk } from '../../src/io/node-disk.ts'

const folder = mkdtempSync(join(tmpdir(), 'lograft-io-'))
t.teardown(() => rmSync(folder, { recursive: true, force: true }))

t.test('descriptors are closed after the calls that still use them', async (t) => {
  const disk = new NodeDisk()
  const open = (): number => readdirSync('/dev/fd').length
  const before = open()
  const files = Array.from({ length: 50 }, (_, i) => disk.open(join(folder, `file-${i}`), 'create'))
  for (const file of files) file.write([Buffer.from('x')], 0)
  const busy = files.map((file) => Promise.all([file.sync(), file.readAsync(Buffer.alloc(1), 0)]))
  for (const file of files) file.close()
  await Promise.all(busy)
  await disk.syncFolder(folder)
  t.equal(open(), before)
})

t.test('a truncated file keeps the time of its last write', async (t) => {
  const disk = new NodeDisk()
  const path = join(folder, 'cut')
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
  const error = await disk.syncFolder(join(folder, 'none')).catch((caught: unknown) => caught)
  t.ok(error instanceof Faulted)
  t.match(error, { door: 'disk', cause: { code: 'ENOENT' } })
  t.throws(() => disk.open(folder, 'write'), /EISDIR/)
})
