/** Deferred parts of responses count against the memory for responses, from the start of their read. */
import t from 'tap'
import { unpooledBuffers } from '../../src/base/buffer-pool.ts'
import type { DeferredBytes } from '../../src/io/deferred-bytes.ts'
import { WaitList } from '../../src/io/waiting.ts'
import type { Connection } from '../../src/io/world.ts'
import { readLinesOf } from '../../src/server/read-slots.ts'
import { ResponseMemory } from '../../src/server/response-memory.ts'
import { ResponseStream } from '../../src/server/response-stream.ts'
import { ManualClock, turns } from './world.ts'

const KiB = 1024

/** The socket of a client that never reads. */
class FullSocket implements Pick<Connection, 'write' | 'pendingBytes'> {
  pendingBytes = 0

  write(buffers: readonly Buffer[]): boolean {
    for (const { length } of buffers) this.pendingBytes += length
    return false
  }
}

function listener(memoryBytes: number) {
  const memory = new ResponseMemory(memoryBytes, new ManualClock())
  const context = {
    clock: { monotonic: () => 0 },
    buffers: unpooledBuffers,
    responseMemory: memory,
    spool: { evict: async () => null },
    readLines: readLinesOf({ nextTurn: () => turns(1) }),
  }
  const respond = (...parts: DeferredBytes[]) => {
    const owner = { onProgress: () => {}, onFailure: () => stream.close() }
    const stream: ResponseStream = new ResponseStream(
      new FullSocket() as unknown as Connection,
      context,
      owner,
    )
    stream.add(parts, [])
    stream.flush(0)
    return stream
  }
  return { memory, respond }
}

function onDisk(length: number, read: () => Promise<void> = async () => {}): DeferredBytes {
  let left = length
  return {
    length,
    isCached: false,
    discard: () => {},
    async next(bytesMax) {
      const bytes = Math.min(bytesMax, left)
      left -= bytes
      await read()
      return [Buffer.alloc(bytes)]
    },
  }
}

t.test('once a quarter of the memory waits for clients, each further one gets 16 KiB', async (t) => {
  const { memory, respond } = listener(8192 * KiB)
  for (let i = 0; i < 10; i++) respond(onDisk(4096 * KiB))
  await turns()
  t.equal(
    memory.used,
    (2 * (1024 + 16) + 8 * 16) * KiB,
    'the first two hold a piece, and a copy of one window',
  )
})

t.test('a read that fails or outlives its connection returns its memory', async (t) => {
  const { memory, respond } = listener(4096 * KiB)
  const disk = new WaitList()
  respond(onDisk(4096 * KiB, () => Promise.reject(new Error('EIO'))))
  respond(onDisk(4096 * KiB, () => disk.wait())).close()
  await turns(3)
  t.equal(memory.used, 1024 * KiB)
  disk.resolveAll()
  await turns(3)
  t.equal(memory.used, 0)
})

t.test('while memory is short, a new client is served before those that were slow', async (t) => {
  const { memory, respond } = listener(4096 * KiB)
  memory.countQueued(1024 * KiB)
  const served: string[] = []
  const respondTo = (name: string) => respond(onDisk(4096 * KiB, async () => void served.push(name)))
  const slow = ['a', 'b', 'c'].map(respondTo)
  await turns()
  for (const stream of slow) {
    stream.drained(1000)
    stream.flush(1000)
  }
  respondTo('new')
  await turns()
  t.strictSame(served.slice(0, 3), ['a', 'c', 'b'], 'the newest of the waiting new clients is first')
  t.strictSame(served.slice(3), ['a', 'new', 'b', 'c'])
})
