import t from 'tap'
import { Faulted } from '../../../src/base/errors.ts'
import { FilePool } from '../../../src/log/files/file-pool.ts'
import { SimDisk } from '../../../src/testkit/world/sim-disk.ts'

t.test(
  'after a failed write-through, the file refuses writes and syncs although the disk has recovered',
  async (t) => {
    const disk = new SimDisk().mount()
    const fault = new Faulted('disk', 'the direct write failed')
    const open = disk.open.bind(disk)
    disk.open = (path, mode) => Object.assign(open(path, mode), { writeThrough: () => Promise.reject(fault) })
    const file = new FilePool({ disk, openMax: 2 }).open('/file', 'create')
    const bytes = Buffer.from('frame')
    file.write([bytes], 0)
    await t.rejects(async () => file.writeThrough?.(bytes, 0), fault)
    t.throws(() => file.write([bytes], 0), fault)
    await t.rejects(async () => file.sync(), fault)
  },
)
