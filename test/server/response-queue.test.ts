/** Fast clients get responses in large parts, slow clients in small ones. */
import t from 'tap'
import { BufferPool, unpooledBuffers } from '../../src/base/buffer-pool.ts'
import type { Connection } from '../../src/io/world.ts'
import { ResponseMemory } from '../../src/server/response-memory.ts'
import { ResponseQueue } from '../../src/server/response-queue.ts'
import { ManualClock } from './world.ts'

const answerBytes = 8 * 1024 * 1024

/** A socket that sends its bytes when the test says so. */
class Socket implements Pick<Connection, 'write' | 'pendingBytes'> {
  readonly pieces: number[] = []
  readonly received: Buffer[] = []
  pendingBytes = 0

  write(buffers: readonly Buffer[]): boolean {
    this.received.push(...buffers)
    this.pendingBytes = buffers.reduce((sum, { length }) => sum + length, 0)
    this.pieces.push(this.pendingBytes)
    return false
  }
}

function sendTo(delaysMs: (n: number) => number): Socket {
  const socket = new Socket()
  const memory = new ResponseMemory(8 * answerBytes, new ManualClock())
  const queue = new ResponseQueue(socket as unknown as Connection, memory, unpooledBuffers)
  const answer = Buffer.alloc(answerBytes)
  for (let at = 0; at < answerBytes; at += 4) answer.writeUInt32BE(at, at)
  let nowMs = 1000
  queue.add([answer.subarray(0, 3_000_000), answer.subarray(3_000_000)], [])
  queue.flush(nowMs)
  for (let n = 0; socket.pendingBytes > 0; n++) {
    nowMs += delaysMs(n)
    socket.pendingBytes = 0
    queue.drained(nowMs)
    queue.flush(nowMs)
  }
  if (!Buffer.concat(socket.received).equals(answer)) throw new Error('it was not sent as it was given')
  if (memory.used !== 0) throw new Error('it is counted when it has left')
  return socket
}

t.test('a fast client gets larger parts', async (t) => {
  const { pieces } = sendTo(() => 5)
  t.ok((pieces[0] ?? 0) <= 256 * 1024, 'not before it has shown that')
  t.ok(pieces.length < 10, `${pieces.length} pieces for 8 MiB`)
  t.ok(Math.max(...pieces) <= 2 * 1024 * 1024)
})

t.test('a slow client gets small parts, so that its progress can be seen', async (t) => {
  t.ok(Math.max(...sendTo(() => 1000).pieces) <= 256 * 1024)
  const { pieces } = sendTo((n) => (n < 4 ? 5 : 1000))
  t.ok(Math.max(...pieces.slice(5)) <= 256 * 1024, 'as soon as it has become slow')
})

t.test('small responses are joined, in memory that is released when the socket has sent them', (t) => {
  const socket = new Socket()
  const buffers = new BufferPool({ bytesMax: 2 ** 20, sizeMin: 4096 })
  const queue = new ResponseQueue(
    socket as unknown as Connection,
    new ResponseMemory(answerBytes, new ManualClock()),
    buffers,
  )
  const send = (text: string) => {
    queue.add([Buffer.from(text), Buffer.alloc(10_000, text)], [])
    queue.flush(0)
    const [bytes, ...more] = socket.received.splice(0)
    t.same(more, [], 'in one piece')
    t.equal(bytes?.toString(), text + text.repeat(10_000))
    return bytes?.buffer
  }
  const first = send('1')
  t.equal(buffers.freeBytes, 0, 'not while the socket looks at it')
  socket.pendingBytes = 0
  queue.drained(0)
  t.equal(send('2'), first)
  t.end()
})
