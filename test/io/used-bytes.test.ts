import t from 'tap'
import { ForwardingDisk } from '../../src/io/forwarding-disk.ts'
import { usedBytesOf } from '../../src/io/used-bytes.ts'
import type { Disk } from '../../src/io/world.ts'

t.test('on a disk that does not report its used bytes, all that is not free is used', async (t) => {
  const disk = { totalBytes: (_path) => 100, freeBytes: (_path) => 30 } as Disk
  t.equal(usedBytesOf(disk, '/data'), 70)
  t.equal(new ForwardingDisk(disk).usedBytes('/data'), 70)
  t.equal(usedBytesOf({ ...disk, usedBytes: () => 65 }, '/data'), 65)
})
