import { randomBytes } from 'node:crypto'
import * as fs from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { NodeDisk } from '../../src/io/node-disk.ts'

const disk = new NodeDisk()
const path = join(t.testdir(), 'file')
const content = randomBytes(1_300_001)
fs.writeFileSync(path, content)
const skip = (await disk.readDirect(path, Buffer.alloc(1), 0)) === null && 'platform: no direct reads'

t.test(
  'concurrent direct reads of any range get unsynced writes, and end with the file',
  { skip },
  async (t) => {
    const read = async (position: number, length: number): Promise<void> => {
      const into = Buffer.alloc(length)
      const got = (await disk.readDirect(path, into, position)) ?? 0
      t.ok(
        into.subarray(0, got).equals(content.subarray(position, position + length)),
        `${length} at ${position}`,
      )
    }
    await Promise.all([read(0, 4096), read(4095, 2), read(7, 1_200_000), read(1_299_990, 50), read(2e6, 1)])
    await t.rejects(disk.readDirect(`${path}.missing`, Buffer.alloc(1), 0), { name: 'Faulted' })
  },
)
