/**
 * Generates producer programs. The libraries retry at different moments, so every fault is one that the default retries
 * outlast, and no send has acks 0.
 */
import type { Message } from 'kafkajs'
import fc from '../../../support/fast-check.ts'

export interface Send {
  readonly kind: 'send'
  /** Only 'jobs' exists at first. A send to several topics uses `sendBatch`. */
  readonly topics: readonly string[]
  /** Each has a key or a partition, so that both libraries choose the same partition. */
  readonly messages: readonly Message[]
  readonly isCompressed: boolean
  readonly isAwaited: boolean
}

export interface Transact {
  readonly kind: 'transaction'
  readonly steps: readonly (Send | Fault | { readonly kind: 'sendOffsets'; readonly isAwaited: boolean })[]
  readonly end: 'commit' | 'abort'
  readonly isAwaited: boolean
}

export type Fault =
  | { readonly kind: 'outage' | 'wait'; readonly ms: number }
  | { readonly kind: 'loseResponse' | 'refuse'; readonly api: 'Produce' | 'EndTxn' | 'TxnOffsetCommit' }

export type ProducerStep =
  Send | Transact | Fault | { readonly kind: 'reconnect'; readonly isAwaited: boolean }

export interface ProducerProgram {
  readonly idempotent: boolean
  readonly partitioner: 'DefaultPartitioner' | 'LegacyPartitioner'
  readonly steps: readonly ProducerStep[]
}

const oneOf = fc.constantFrom
const isAwaited = oneOf(true, true, false)

const message = fc
  .tuple(
    oneOf<object[]>(
      { key: '' },
      { key: 'käse' },
      { key: Buffer.of(255, 0, 200) },
      { partition: 1 },
      { partition: '0' },
    ),
    oneOf<object[]>({}, {}, { timestamp: '1234' }, { timestamp: 0 }, { timestamp: new Date(5_678) }),
    oneOf<object[]>({}, { headers: { list: ['a', Buffer.of(255)], empty: '' } }),
    oneOf('text', '', null, '\u{1f600}', Buffer.of(0, 255)),
  )
  .map(([place, time, headers, value]): Message => ({ ...place, ...time, ...headers, value }))

const send: fc.Arbitrary<Send> = fc.record({
  kind: oneOf('send'),
  topics: oneOf(['jobs'], ['jobs'], ['created'], ['jobs', 'created', 'jobs']),
  messages: fc.array(message, { maxLength: 4 }),
  isCompressed: fc.boolean(),
  isAwaited,
})

const fault: fc.Arbitrary<Fault> = fc.oneof(
  fc.record({ kind: oneOf('outage', 'wait'), ms: oneOf(5, 1_000) }),
  fc.record({ kind: oneOf('loseResponse', 'refuse'), api: oneOf('Produce', 'EndTxn', 'TxnOffsetCommit') }),
)

const transaction: fc.Arbitrary<Transact> = fc.record({
  kind: oneOf('transaction'),
  steps: fc.array(fc.oneof(send, send, fault, fc.record({ kind: oneOf('sendOffsets'), isAwaited })), {
    maxLength: 4,
  }),
  end: oneOf('commit', 'commit', 'abort'),
  isAwaited,
})

const program: fc.Arbitrary<ProducerProgram> = fc.record({
  idempotent: fc.boolean(),
  partitioner: oneOf('DefaultPartitioner', 'LegacyPartitioner'),
  steps: fc.array(
    fc.oneof(send, send, transaction, transaction, fault, fc.record({ kind: oneOf('reconnect'), isAwaited })),
    { minLength: 3, maxLength: 8 },
  ),
})

export async function producerProgramOf(seed: number): Promise<ProducerProgram> {
  return (await fc.sample(program, { seed, numRuns: 1, plugins: [fc.unbiased()] }))[0] as ProducerProgram
}
