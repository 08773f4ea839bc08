/**
 * Generates consumer programs. The libraries differ in timing, so a program never starts at the end of a partition, and
 * the messages before the target of a forward seek are not compared.
 */

import type { ConsumerConfig, KafkaConfig } from 'kafkajs'
import fc from '../../../support/fast-check.ts'

export const partitions = 2
/** The number of messages in each partition before the program starts. */
export const backlog = 12

export type Step =
  | { readonly kind: 'send' | 'rebalance' | 'evict' | 'join' | 'leave' | 'failCommit' | 'loseFetch' }
  | { readonly kind: 'throw'; readonly where: 'handler' | 'codec' | 'assigner'; readonly times: number }
  | { readonly kind: 'outage' | 'hang'; readonly ms: number }
  | { readonly kind: 'seek'; readonly partition: number; readonly offset: string }
  | { readonly kind: 'pause'; readonly what: 'topic' | 'partition' | 'both' }
  | { readonly kind: 'restart'; readonly by: 'stop' | 'disconnect' }

export interface Program {
  readonly kafka: Partial<KafkaConfig>
  readonly consumer: Partial<ConsumerConfig>
  /** What an admin client does to the group's offsets first. */
  readonly offsets: 'none' | 'middle' | 'copied' | 'reset'
  readonly subscription: 'name' | 'pattern'
  /** The calls that the program does not await. */
  readonly unawaited: readonly string[]
  readonly handler: 'eachMessage' | 'eachBatch' | 'eachBatch without autoResolve'
  readonly commits: 'automatic' | 'threshold' | 'manual'
  readonly heartbeats: boolean
  readonly concurrency: number
  readonly messageMs: number
  readonly steps: readonly { readonly afterMs: number; readonly step: Step }[]
}

const oneOf = fc.constantFrom

const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      kind: oneOf('send', 'rebalance', 'evict', 'join', 'leave', 'failCommit', 'loseFetch'),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: oneOf('throw'),
      where: oneOf('handler', 'codec', 'assigner'),
      times: oneOf(1, 2, 7),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ kind: oneOf('outage', 'outage', 'hang'), ms: oneOf(500, 4_000, 14_000) }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: oneOf('seek'),
      partition: fc.nat(partitions - 1),
      offset: oneOf('-2', '-1', '0'),
    }),
  },
  fc.record({ kind: oneOf('pause'), what: oneOf('topic', 'partition', 'both') }),
  fc.record({ kind: oneOf('restart'), by: oneOf('stop', 'disconnect') }),
)

const rarely = <T extends object>(...values: T[]): fc.Arbitrary<Partial<T>> =>
  fc.oneof({ weight: 4, arbitrary: fc.constant({}) }, oneOf(...values))

const program: fc.Arbitrary<Program> = fc.record({
  kafka: rarely<Partial<KafkaConfig>>(
    { authenticationTimeout: Number.NaN },
    { requestTimeout: 20_000.5 },
    { retry: { initialRetryTime: 50 } },
  ),
  consumer: rarely<Partial<ConsumerConfig>>(
    { metadataMaxAge: 0 },
    { maxBytes: 1e6 / 3 },
    { maxBytesPerPartition: 1 },
    { retry: { retries: 1 } },
  ),
  offsets: oneOf('none', 'none', 'middle', 'middle', 'copied', 'reset'),
  subscription: oneOf('name', 'name', 'pattern'),
  unawaited: fc.subarray(['connect', 'subscribe', 'run', 'commitOffsets', 'stop', 'disconnect'], {
    maxLength: 3,
  }),
  handler: oneOf('eachMessage', 'eachBatch', 'eachBatch without autoResolve'),
  commits: oneOf('automatic', 'threshold', 'manual'),
  heartbeats: fc.boolean(),
  concurrency: oneOf(1, 2),
  messageMs: oneOf(1, 300, 1_200),
  steps: fc.array(fc.record({ afterMs: oneOf(0, 200, 1_500, 4_000), step }), { minLength: 2, maxLength: 6 }),
})

const programWithForwardSeek: fc.Arbitrary<Program> = fc
  .tuple(program, fc.nat(2), fc.nat(partitions - 1), fc.integer({ min: backlog / 2, max: backlog }))
  .map(([base, at, partition, offset]) => {
    const seek = { afterMs: 200, step: { kind: 'seek', partition, offset: `${offset}` } } as const
    return { ...base, steps: [...base.steps.slice(0, at), seek, ...base.steps.slice(at)] }
  })

export async function programOf(seed: number): Promise<Program> {
  const arbitrary = seed % 5 === 0 ? programWithForwardSeek : program
  return (await fc.sample(arbitrary, { seed, numRuns: 1, plugins: [fc.unbiased()] }))[0] as Program
}

/** Whether the program seeks past a message, whose description begins with PARTITION@OFFSET. */
export function seeksPast({ steps }: Program, message: string): boolean {
  const [partition, offset = 0] = message.split(/[@ ]/).map(Number)
  return steps.some(
    ({ step }) => step.kind === 'seek' && step.partition === partition && offset < Number(step.offset),
  )
}
