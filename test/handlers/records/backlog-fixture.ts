/** A broker with more records than a fetch reads before it responds. */
import type { Test } from 'tap'
import type { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import type { RequestInput } from '../../../src/protocol/notation.ts'
import { Node, type NodeOptions } from '../../support/node.ts'
import { batchOf } from '../fixture.ts'

export const topic = 'backlog'
export const fetchVersion = 12

export interface BacklogOptions extends NodeOptions {
  readonly partitions: number
  /** The sizes of the values of each batch, the same in every partition. */
  readonly batches: readonly (readonly number[])[]
  readonly configs?: Record<string, string>
}

export async function startWithBacklog(
  t: Test,
  options: BacklogOptions,
): Promise<{ node: Node; topicId: string }> {
  const node = await Node.start(t, options)
  const topicId = await node.createTopic(topic, options.partitions, options.configs)
  for (const sizes of options.batches) {
    const partitionData = Array.from({ length: options.partitions }, (_, index) => {
      const values = sizes.map((size) => String(index % 10).repeat(size))
      return { index, records: [batchOf(values, { timestamp: node.clock.now() })] }
    })
    await node.ask(Produce, { acks: -1, timeoutMs: 30_000, topicData: [{ name: topic, partitionData }] })
  }
  // The flusher writes the last batches to their files.
  await node.clock.advance(1000)
  return { node, topicId }
}

/** A fetch without a session, from one offset for each partition. */
export function fetchFrom(
  offsets: readonly number[],
  { partitionMaxBytes = 1_048_576, maxBytes = 52_428_800 } = {},
): RequestInput<typeof Fetch> {
  const partitions = offsets.map((fetchOffset, partition) => ({ partition, fetchOffset, partitionMaxBytes }))
  const session = { sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [] }
  return { maxWaitMs: 0, minBytes: 1, maxBytes, ...session, topics: [{ topic, partitions }] }
}
