// @needs linux
// @isolated observes a system call for the whole process
import { closeSync, openSync } from 'node:fs'
import t from 'tap'
import { NodeDisk } from '../../src/io/node-disk.ts'
import { PageCacheCalls } from '../../src/io/page-cache-calls.ts'
import { whole } from '../support/whole.ts'

const skip = process.platform !== 'linux' && 'platform: not Linux'

t.test('cached bytes are read, unless the file system cannot tell', { skip }, async (t) => {
  const descriptor = openSync(`${t.testdir({ segment: 'abcdef' })}/segment`, 'r')
  const into = Buffer.alloc(3)
  const got = PageCacheCalls.get()?.readCached(descriptor, into, 2)
  closeSync(descriptor)
  t.strictSame([got, String(into)], [3, 'cde'], {
    skip: got === 'unsupported' && 'platform: no RWF_NOWAIT',
  })
})

t.test('only a large read widens the readahead', { skip }, async (t) => {
  const widen = Reflect.get(PageCacheCalls.prototype, 'widenReadahead')
  const results = t.capture(PageCacheCalls.prototype, 'widenReadahead', widen)
  const file = new NodeDisk().open(`${t.testdir()}/segment`, 'create')
  file.write([Buffer.alloc(2e6, 1)], 0)
  await file.readAsync(Buffer.alloc(4096), 0)
  t.strictSame(results(), [])
  t.equal(await file.readAsync(Buffer.alloc(1e6), 0), 1e6)
  t.match(results(), whole([{ returned: true }]))
  file.close()
})
