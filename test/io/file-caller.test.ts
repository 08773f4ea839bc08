// @needs linux
/** Opening a named pipe blocks until it has a writer, which stands in for a device that hangs. */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import fs from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { DiskHung } from '../../src/base/errors.ts'
import { DeadlineDisk } from '../../src/io/deadline-disk.ts'
import { NodeClock } from '../../src/io/node-clock.ts'
import { NodeDisk } from '../../src/io/node-disk.ts'
import { PageCacheCalls } from '../../src/io/page-cache-calls.ts'
import { newDirectory } from '../support/directory.ts'
import { until } from '../support/until.ts'
import { whole } from '../support/whole.ts'
import { imitating } from './imitating.ts'

const root = newDirectory(t)
const disk = new DeadlineDisk(new NodeDisk(), new NodeClock(), root)
disk.start(1000, () => {})
// Only the other thread, once it runs, has the real function.
while (imitating('linux', { statSync() {} }, () => disk.stat(root)) === null) await setImmediate()

t.test('calls on the thread have the results and the errors of direct ones', async (t) => {
  const bytes = randomBytes(5_000_000)
  disk.mkdir(`${root}/a/ü`)
  const file = disk.open(`${root}/a/one`, 'create')
  file.write([bytes.subarray(0, 10), bytes.subarray(10, 4_500_000), bytes.subarray(4_500_000)], 0)
  file.truncate(4_900_000)
  await file.sync()
  // This evicts the file from the page cache.
  execFileSync('dd', [`if=${file.path}`, 'iflag=nocache', 'count=0', 'status=none'])
  const read = Buffer.alloc(bytes.length)
  t.ok(read.subarray(0, file.read(read, 7)).equals(bytes.subarray(7, 4_900_000)))
  file.close()
  disk.rename(file.path, `${root}/a/two`)
  t.same(disk.list(`${root}/a`), ['two', 'ü'])
  t.ok(disk.overwrite([{ path: `${root}/hint`, bytes: Buffer.from('ab'), position: 1 }]))
  t.equal(fs.readFileSync(`${root}/hint`, 'utf8'), '\0ab')
  disk.remove(`${root}/a/two`)
  await disk.syncFolder(`${root}/a`)
  t.throws(() => disk.open(`${root}/a/two`, 'read'), { message: /no such file/, cause: { code: 'ENOENT' } })
})

t.test('while a call is overdue, changes are refused or wait, and cached reads continue', async (t) => {
  const file = disk.open(`${root}/file`, 'create')
  file.write([Buffer.from('abc')], 0)
  const witness = fs.openSync(file.path, 'r')
  execFileSync('mkfifo', [`${root}/pipe`])
  t.throws(() => disk.open(`${root}/pipe`, 'read'), DiskHung)
  t.throws(() => file.write([Buffer.from('x')], 0), DiskHung)
  t.throws(() => disk.rename(file.path, `${root}/other`), DiskHung)
  const skip =
    (PageCacheCalls.get()?.readCached(witness, Buffer.alloc(3), 0) ?? 'unsupported') === 'unsupported' &&
    'platform: no RWF_NOWAIT'
  t.doesNotThrow(() => file.read(Buffer.alloc(3), 0), 'a cached read', { skip })
  const written = file.writeAsync([Buffer.from('d')], 3)
  file.close()
  disk.remove(file.path)
  t.equal(fs.readFileSync(file.path, 'utf8'), 'abc')

  fs.closeSync(fs.openSync(`${root}/pipe`, 'w'))
  while (disk.progress === 'hung') await setImmediate()
  await written
  t.equal(disk.stat(file.path), null)
  t.equal(fs.readFileSync(witness, 'utf8'), 'abcd')
  fs.closeSync(witness)
})

t.test('a thread in which a descriptor names a different file is not used', async (t) => {
  const direct = new NodeDisk()
  const failures: Error[] = []
  imitating('linux', { fstatSync: () => ({ dev: -1, ino: -1 }) }, () =>
    direct.limitWaits(1000, (cause) => failures.push(cause)),
  )
  await until('the failure', () => failures.length > 0)
  t.match(failures, whole([{ message: /do not share file descriptors/ }]))
  t.equal(
    imitating('linux', { statSync() {} }, () => direct.stat(root)),
    null,
    'this thread makes the calls',
  )
})

t.teardown(() => disk.stop())
