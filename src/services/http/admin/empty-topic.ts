/** Deletes the records of a topic, and keeps its partitions, configs and offsets. */

import type { TopicMetadata } from '../../../../client/client.ts'
import type { Isolation } from '../../../../client/internal.ts'
import { CancellationScope } from '../../../../client/internal.ts'
import type { Clock } from '../../../io/world.ts'
import { schemasTopicName } from '../../../protocol/schemas-topic.ts'
import type { GatewayClient } from '../../gateway/gateway-client.ts'
import type { ResponseFrom } from '../operations/all.ts'
import { emptyingObstacle } from '../operations/emptying-obstacle.ts'
import { HttpProblem } from '../problem.ts'

interface OffsetSource {
  readonly client: GatewayClient
  readonly clock: Clock
}

/** @throws HttpProblem 409 for a topic that the brokers or the schema registry maintain */
export function refuseInternal({ name, isInternal }: TopicMetadata): void {
  if (isInternal || name === schemasTopicName)
    throw new HttpProblem(
      409,
      'Internal topic',
      `topic '${name}' is maintained by the brokers`,
      'POLICY_VIOLATION',
    )
}

/**
 * Stops at the last stable offset: beyond it, an open transaction would lose its first records and commit the rest.
 * All offsets are listed first, so a partition without a leader fails the request before anything is deleted, and a
 * retry after a failover deletes no newer records.
 */
export async function emptyTopic(
  source: OffsetSource,
  topic: TopicMetadata,
  policies: readonly string[],
): Promise<ResponseFrom<'DELETE /api/topics/:topic/records'>> {
  refuseInternal(topic)
  const obstacle = emptyingObstacle(policies)
  if (obstacle !== null)
    throw new HttpProblem(
      409,
      'Cannot be emptied',
      `topic '${topic.name}' cannot be emptied: ${obstacle}`,
      'POLICY_VIOLATION',
    )
  // The high watermarks are listed first, so that only a transaction can hold a stable offset below one.
  const ends = await endOffsetsOf(source, topic, 'read_uncommitted')
  const stable = await endOffsetsOf(source, topic, 'read_committed')
  const bounds = topic.partitions.map(({ index }) => ({
    topic: topic.name,
    partition: index,
    before: stable.get(index) ?? 0,
  }))
  const deleted = await source.client.admin().deleteRecords(bounds)
  return {
    partitions: deleted.map(({ partition, lowWatermark }) => ({
      index: partition,
      logStart: lowWatermark,
      kept: Math.max(0, (ends.get(partition) ?? 0) - lowWatermark),
    })),
  }
}

async function endOffsetsOf(
  { client, clock }: OffsetSource,
  { name, partitions }: TopicMetadata,
  isolation: Isolation,
): Promise<Map<number, number>> {
  const scope = new CancellationScope(clock)
  try {
    const reader = await client.openTopic(name, isolation, scope)
    return await reader.listOffsets(
      partitions.map(({ index }) => index),
      'end',
    )
  } finally {
    scope.cancel('the offsets have been listed')
  }
}
