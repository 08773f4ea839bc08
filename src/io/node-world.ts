import { randomBytes } from 'node:crypto'
import { BufferPool } from '../base/buffer-pool.ts'
import type { BrokerEvent } from '../base/event.ts'
import { NodeClock } from './node-clock.ts'
import { NodeDisk } from './node-disk.ts'
import { NodeNet } from './node-net.ts'
import { threadFile } from './package-files.ts'
import { blockingCalls } from './pool-calls.ts'
import { windowsDisk } from './windows-disk.ts'
import { WorkerThread } from './worker-thread.ts'
import type { Clock, Disk, Random, World } from './world.ts'

/**
 * The clock, disk, network and randomness of the machine. main.ts sets how much memory the buffers may keep.
 * @param onEvent learns of threads that fail
 */
export function nodeWorld(onEvent: (event: BrokerEvent) => void = () => {}): World {
  const clock = new NodeClock()
  return {
    clock,
    disk: forPlatform(new NodeDisk(), clock),
    net: new NodeNet(),
    random: new NodeRandom(),
    buffers: new BufferPool({ bytesMax: 0, sizeMin: 0 }),
    threads: {
      create: (path, name) =>
        new WorkerThread(threadFile(path), name, (error) => onEvent(threadFailed(name, error))),
    },
  }
}

/** The world of a worker thread that waits for its own file calls, so that they stay out of the thread pool. */
export function blockingWorld(): Pick<World, 'clock' | 'disk' | 'random'> {
  const clock = new NodeClock()
  return { clock, disk: forPlatform(new NodeDisk(blockingCalls), clock), random: new NodeRandom() }
}

function forPlatform(disk: Disk, clock: Clock): Disk {
  return process.platform === 'win32' ? windowsDisk(disk, clock) : disk
}

function threadFailed(thread: string, error: Error): BrokerEvent {
  const message =
    `a worker thread (${thread}) has failed: ${error.message}. Until one runs again, its work is done on the event loop, ` +
    "which delays other requests. If this repeats, check the broker's memory, its limits and Node's flags"
  return { level: 'warn', event: 'thread.failed', message }
}

/** Math.random where only the distribution matters, the system's generator for values that must not be guessed. */
export class NodeRandom implements Random {
  float(): number {
    return Math.random()
  }

  below(bound: number): number {
    return Math.floor(Math.random() * bound)
  }

  bytes(size: number): Buffer {
    return randomBytes(size)
  }
}
