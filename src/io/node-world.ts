import { BufferPool } from '../base/buffer-pool.ts'
import { NodeClock } from './node-clock.ts'
import { NodeDisk } from './node-disk.ts'
import { NodeNet } from './node-net.ts'
import { NodeRandom } from './node-random.ts'
import { WindowsDisk } from './windows-disk.ts'
import { WorkerThread } from './worker-thread.ts'
import type { World } from './world.ts'

/** The clock, disk, network and chance of the machine. main.ts sets how much memory the buffers may keep. */
export function nodeWorld(): World {
  return {
    clock: new NodeClock(),
    disk: process.platform === 'win32' ? new WindowsDisk(new NodeDisk()) : new NodeDisk(),
    net: new NodeNet(),
    random: new NodeRandom(),
    buffers: new BufferPool({ bytesMax: 0, sizeMin: 0 }),
    threads: { create: (path, name) => new WorkerThread(path, name) },
  }
}
