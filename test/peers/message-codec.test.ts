// @slow
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { unpooledBuffers } from '../../src/base/buffer-pool.ts'
import { Reader } from '../../src/base/bytes.ts'
import { Faulted } from '../../src/base/errors.ts'
import { incarnationMax, memberOf } from '../../src/base/member.ts'
import { PeerFrameDecoder } from '../../src/peers/frames.ts'
import { MessageDecoder, MessageEncoder } from '../../src/peers/message-codec.ts'
import type { QuorumMessage } from '../../src/peers/message-sections.ts'
import { peerVersions, prefixBytes } from '../../src/protocol/peer/frame.ts'
import { stamp } from '../../src/records/batch.ts'
import { areBatchesIntact } from '../../src/replica/log-entries.ts'
import type { PeerMessage } from '../../src/replica/outbox.ts'
import { batchOf } from '../replica/fixture.ts'
import fc from '../support/fast-check.ts'
import { topic } from './fixture.ts'

function placed(baseOffset: number, ...values: string[]): Buffer {
  const batch = batchOf(...values)
  stamp(batch, 0, { baseOffset, leaderEpoch: 3 })
  return batch
}

const record: typeof fc.record = (model: object) => fc.record(model, { noNullPrototype: true }) as never
const int = fc.integer({ min: -1, max: 2 ** 31 - 1 })
const long = fc.maxSafeNat()
const incarnation = fc.constantFrom(0, 0, 7, incarnationMax)
const ids = fc.array(
  fc.tuple(fc.nat(1000), incarnation).map((parts) => memberOf(...parts)),
  { maxLength: 4 },
)
const revision = fc.nat(9)
const founders = { fromIncarnation: 0, toIncarnation: 0 }
const controlEntry = fc.oneof(
  record({ kind: fc.constant('epochStart' as const), leaderId: int }),
  record({ kind: fc.constant('voters' as const), voters: ids, outgoing: ids, revision }),
  record({ kind: fc.constant('logStart' as const), offset: long }),
)
const entries = record({
  appendTimes: fc.constant([]),
  controlEntries: fc.array(record({ controlEntry, position: long, offset: long, epoch: int }), {
    maxLength: 3,
  }),
  batches: fc.array(fc.constantFrom(placed(7, 'a'), placed(8, 'b', 'c'), placed(2 ** 40, 'x'.repeat(3000))), {
    maxLength: 3,
  }),
})
/** The session of a quiesce promise; 0: none is given. */
const session = fc.integer({ min: 0, max: 0xffff_ffff })
const type = <T extends string>(name: T) => fc.constant(name)
const message: fc.Arbitrary<QuorumMessage> = fc.oneof(
  record({
    type: type('voteRequest'),
    epoch: int,
    preVote: fc.boolean(),
    transfer: fc.boolean(),
    lastEpoch: int,
    endPosition: long,
  }),
  record({
    type: type('voteReply'),
    epoch: int,
    preVote: fc.boolean(),
    granted: fc.boolean(),
    isInDoubt: fc.boolean(),
    hasNoLog: fc.boolean(),
  }),
  record({
    type: type('appendRequest'),
    epoch: int,
    from: long,
    fromEpoch: int,
    attempt: int,
    highWatermark: long,
    epochRanges: fc.constant([]),
    entries: fc.constant(null),
  }),
  record({
    type: type('appendRequest'),
    epoch: int,
    from: long,
    fromEpoch: int,
    attempt: int,
    highWatermark: long,
    epochRanges: fc.array(record({ epoch: int, until: long }), { minLength: 1, maxLength: 3 }),
    entries,
  }),
  record({ type: type('appendReply'), epoch: int, matched: long, durable: long }),
  record({
    type: type('conflict'),
    epoch: int,
    from: long,
    position: long,
    positionEpoch: int,
    attempt: fc.integer({ min: 1, max: 2 ** 31 - 1 }),
  }),
  record({ type: type('aheadOfLeader'), epoch: int, matched: long }),
  record({ type: type('removalPosition'), epoch: int, position: fc.integer({ min: 1 }) }),
  record({
    type: type('heartbeatRequest'),
    epoch: int,
    sentMs: fc.double({ noNaN: true }),
    highWatermark: long,
    session,
  }),
  record({
    type: type('heartbeatReply'),
    epoch: int,
    sentMs: fc.double({ noNaN: true }),
    matched: long,
    durable: long,
    session,
  }),
  record({ type: type('commitNotification'), epoch: int, highWatermark: long }),
  record({ type: type('timeoutNow'), epoch: int }),
  record({ type: type('fenced'), epoch: int }),
  record({
    type: type('installRequest'),
    epoch: int,
    position: long,
    positionEpoch: int,
    offset: long,
    start: long,
    membership: record({
      position: fc.integer({ min: -1, max: 1000 }),
      voters: ids,
      outgoing: ids,
      revision,
    }),
    size: long,
    crc: fc.nat(2 ** 32 - 1),
    at: long,
    chunk: fc.uint8Array({ maxLength: 500 }).map((bytes) => Buffer.from(bytes)),
  }),
  record({ type: type('installReply'), epoch: int, position: long, received: long }),
)
const replica = fc.integer({ min: 0, max: 5 }).map((index) => `${topic}-${index}`)
const messages = fc.array(
  record({ replica, fromIncarnation: incarnation, toIncarnation: incarnation, message }),
  { minLength: 1, maxLength: 30 },
)

/** Both ends of a connection. */
class Wire {
  readonly encoder = new MessageEncoder(peerVersions[1])
  readonly decoder = new MessageDecoder(peerVersions[1])
  readonly frameDecoder = new PeerFrameDecoder(1 << 27, unpooledBuffers)
  frames = 0

  bytesOf(all: readonly PeerMessage[]): Buffer {
    const pieces: Buffer[] = []
    for (let at = 0; at < all.length; this.frames++) {
      const { frame, next } = this.encoder.frame(all, at)
      if (frame.bytes !== frame.pieces.reduce((sum, piece) => sum + piece.length, 0))
        throw new Error('a frame knows its size')
      pieces.push(...frame.pieces)
      at = next
    }
    return Buffer.concat(pieces)
  }

  receive(bytes: Buffer, pieceBytes = bytes.length): PeerMessage[] {
    const received: PeerMessage[] = []
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      this.frameDecoder.push(bytes.subarray(at, at + pieceBytes))
      for (let frame = this.frameDecoder.next(); frame !== null; frame = this.frameDecoder.next()) {
        received.push(...this.decoder.messages(new Reader(frame.head, 1), frame.payload))
      }
    }
    return received
  }
}

/** Joins the batches of each message: a decoded message has them as one buffer. */
function joined(all: readonly PeerMessage[]): unknown[] {
  return all.map(({ replica, message }) => {
    if (message.type !== 'appendRequest' || message.entries === null) return { replica, ...founders, message }
    const { controlEntries, batches } = message.entries
    return {
      replica,
      message: { ...message, entries: { controlEntries, batches: Buffer.concat(batches).toString('hex') } },
    }
  })
}

t.test('messages are decoded as they were encoded, in whatever pieces they arrive', async () => {
  await fc.assert(
    fc.property(
      fc.array(messages, { minLength: 1, maxLength: 3 }),
      fc.integer({ min: 1, max: 5000 }),
      (turns, pieceBytes) => {
        const wire = new Wire()
        const bytes = Buffer.concat(turns.map((turn) => wire.bytesOf(turn)))
        return isDeepStrictEqual(joined(wire.receive(bytes, pieceBytes)), joined(turns.flat()))
      },
    ),
    { numRuns: 300 },
  )
})

t.test('batches are not copied', async (t) => {
  const batch = placed(0, 'y'.repeat(100_000))
  const { frame } = new MessageEncoder(peerVersions[1]).frame([append(0, [batch])])
  t.ok(frame.pieces.includes(batch))
  t.ok(frame.bytes - batch.length < 250, `${frame.bytes - batch.length} bytes besides the batch`)
})

t.test('heartbeats of a thousand quorums share a frame, with 26 bytes each', async (t) => {
  const wire = new Wire()
  const beats = Array.from({ length: 1000 }, (_, index): PeerMessage => {
    return {
      replica: `${topic}-${index}`,
      ...founders,
      message: { type: 'heartbeatRequest', epoch: 3, sentMs: 1.5, highWatermark: index, session: 7 },
    }
  })
  t.same(wire.receive(wire.bytesOf(beats)), beats)
  t.equal(wire.frames, 1)
  const again = wire.bytesOf(beats)
  t.ok(again.length < 26_100, `${again.length} bytes once the names are known`)
  t.same(wire.receive(again), beats)
})

t.test('large appends have frames of their own', async (t) => {
  const wire = new Wire()
  const big = placed(0, 'z'.repeat(700_000))
  const appends = [append(0, [big]), append(1, [big]), append(2, [placed(0, 'small')])]
  t.same(joined(wire.receive(wire.bytesOf(appends))), joined(appends))
  t.equal(wire.frames, 2)
})

t.test('the numbers of replicas are reused when all are given out', async (t) => {
  const wire = new Wire()
  for (let round = 0; round < 9; round++) {
    const beats = Array.from({ length: 9000 }, (_, index): PeerMessage => {
      const replica = `${topic}-${index % 7 === 0 ? index : round * 9000 + index}`
      return {
        replica,
        ...founders,
        message: { type: 'commitNotification', epoch: round, highWatermark: index },
      }
    })
    t.ok(isDeepStrictEqual(wire.receive(wire.bytesOf(beats)), beats))
  }
})

t.test('every damaged byte is detected', async (t) => {
  const some: PeerMessage[] = [
    append(0, [placed(5, 'first'), placed(6, 'second', 'third')]),
    {
      replica: `${topic}-0`,
      ...founders,
      message: { type: 'heartbeatRequest', epoch: 3, sentMs: 1.5, highWatermark: 9, session: 0 },
    },
    append(1, [placed(1, 'other')]),
  ]
  const sound = new Wire().bytesOf(some)
  const caught = { frame: 0, batch: 0 }
  for (let at = 0; at < sound.length; at++) {
    for (const flip of [0x01, 0x80, 0xff]) {
      const damaged = Buffer.from(sound)
      damaged[at] = (damaged[at] ?? 0) ^ flip
      let received: PeerMessage[]
      try {
        received = new Wire().receive(damaged)
      } catch (error) {
        if (!(error instanceof Faulted)) throw error
        caught.frame++
        continue
      }
      // The checksum of the batch covers the rest, and the follower verifies it before it appends the batch.
      const isCaught = received.some(
        ({ message }) =>
          message.type === 'appendRequest' && message.entries !== null && !areBatchesIntact(message.entries),
      )
      if (!isCaught) t.fail(`byte ${at} of ${sound.length} can be damaged unnoticed`)
      caught.batch++
    }
  }
  t.ok(caught.frame > 3 * 3 * 21 && caught.batch > 100, JSON.stringify(caught))
})

t.test('a damaged size is detected when the prefix has arrived', async (t) => {
  const sound = new Wire().bytesOf([append(0, [placed(5, 'first')])])
  for (let at = 0; at < prefixBytes; at++) {
    const damaged = Buffer.from(sound.subarray(0, prefixBytes))
    damaged[at] = (damaged[at] ?? 0) ^ 0x40
    const decoder = new PeerFrameDecoder(1 << 27, unpooledBuffers)
    decoder.push(damaged)
    t.throws(() => decoder.next(), { name: 'InvalidFrame' }, `byte ${at}`)
  }
})

t.test('a valid frame with invalid messages is refused as malformed', async (t) => {
  const heads = new Wire().bytesOf([
    append(0, [placed(5, 'first')]),
    {
      replica: `${topic}-0`,
      ...founders,
      message: { type: 'heartbeatRequest', epoch: 3, sentMs: 1.5, highWatermark: 9, session: 0 },
    },
  ])
  const decoder = new PeerFrameDecoder(1 << 27, unpooledBuffers)
  decoder.push(heads)
  const frame = decoder.next()
  if (frame === null) throw new Error('the frame is complete')
  let refused = 0
  await fc.assert(
    fc.property(
      fc.nat(frame.head.length - 1),
      fc.nat(255),
      fc.nat(frame.payload.length),
      (at, byte, payloadBytes) => {
        const head = Buffer.from(frame.head)
        head[at] = byte
        try {
          new MessageDecoder(peerVersions[1]).messages(
            new Reader(head, 1),
            frame.payload.subarray(0, payloadBytes),
          )
        } catch (error) {
          if (!(error instanceof Faulted)) throw error
          refused++
        }
      },
    ),
    { numRuns: 3000 },
  )
  t.ok(refused > 1000, `${refused} refused`)
})

void t.test('the two notices of a leader keep the layout of a conflict', async (t) => {
  const bytesOf = (message: QuorumMessage) =>
    new MessageEncoder(peerVersions[1]).frame([{ replica: `${topic}-0`, ...founders, message }]).frame.pieces
  const released = { type: 'conflict', epoch: 4, from: 9, positionEpoch: 0, attempt: 0 } as const
  t.strictSame(
    bytesOf({ type: 'aheadOfLeader', epoch: 4, matched: 9 }),
    bytesOf({ ...released, position: 0 }),
  )
  t.strictSame(
    bytesOf({ type: 'removalPosition', epoch: 4, position: 9 }),
    bytesOf({ ...released, position: 9 }),
  )
})

function append(index: number, batches: Buffer[]): PeerMessage {
  const entries = { controlEntries: [], batches }
  const fields = { epoch: 3, from: 5, fromEpoch: 3, attempt: 1, highWatermark: 4 }
  return {
    replica: `${topic}-${index}`,
    ...founders,
    message: { type: 'appendRequest', ...fields, epochRanges: [{ epoch: 3, until: 8 }], entries },
  }
}
