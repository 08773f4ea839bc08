/** /api/topics/{topic}/retention: what removes each segment of a topic, when, and what holds it back. */

import { type Static, Type } from '@sinclair/typebox'
import type { FastifyInstance } from 'fastify'
import { callerOf } from '../access/caller.ts'
import { needsTopic } from '../access/route-access.ts'
import { strict, TopicParams } from '../operations/schemas.ts'
import { HttpProblem } from '../problem.ts'

const orNull = Type.Union([Type.Integer(), Type.Null()])

const RetentionQuery = strict({
  set: Type.Optional(
    Type.Union([Type.String(), Type.Array(Type.String())], {
      description: 'NAME=VALUE: shows what retention would do with this config; may be repeated',
    }),
  ),
})

const PartitionRetention = Type.Object({
  partition: Type.Integer(),
  logStart: Type.Integer(),
  highWatermark: Type.Integer(),
  segments: Type.Array(
    Type.Object({
      baseOffset: Type.Integer(),
      endOffset: Type.Integer({ description: 'exclusive' }),
      bytes: Type.Integer(),
      ageMs: Type.Integer({ description: "since the broker's last append" }),
      rule: Type.Union([Type.String(), Type.Null()], {
        description: 'the setting whose limit the segment exceeds; null while it exceeds none',
      }),
      heldBy: Type.Union([Type.String(), Type.Null()], {
        description: 'why it stays nevertheless; null when the next check removes it',
      }),
      expiresInMs: { ...orNull, description: 'until retention.ms removes it; null: never' },
      compaction: Type.Union([Type.String(), Type.Null()], {
        description:
          "with cleanup.policy=compact: 'compacted', 'due' for the next round, or what the segment waits for",
      }),
      bytesLeft: { ...orNull, description: 'to append until retention.bytes removes it; null: never' },
    }),
    { description: 'from oldest to newest; the last one is written to' },
  ),
  tombstones: Type.Optional(
    Type.Object(
      {
        removalOffset: Type.Integer({
          description: 'tombstones and transaction markers from this offset on stay for other replicas',
        }),
        heldBy: Type.Array(
          Type.Object({
            nodeId: Type.Integer(),
            reason: Type.String({
              description: "'offline', 'upgrade', 'replica unavailable', 'reassignment' or 'compaction'",
            }),
          }),
          { description: 'the brokers that keep removalOffset from advancing' },
        ),
      },
      { description: 'only with cleanup.policy=compact' },
    ),
  ),
})

export function retentionRoutes(app: FastifyInstance): void {
  app.get<{ Params: Static<typeof TopicParams>; Querystring: Static<typeof RetentionQuery> }>(
    '/api/topics/:topic/retention',
    {
      config: { access: needsTopic('DescribeConfigs') },
      schema: {
        tags: ['topics'],
        params: TopicParams,
        querystring: RetentionQuery,
        response: { 200: Type.Array(PartitionRetention) },
      },
    },
    async (request) => {
      const {
        params: { topic },
        query,
      } = request
      const admin = callerOf(request).client.admin()
      const [found] = await admin.describeTopics([topic])
      // One without a leader would hold up the others until the time is over.
      const led = (found?.partitions ?? []).filter(({ leader }) => leader >= 0)
      const partitions = led.map(({ index: partition }) => ({ topic, partition }))
      return admin.describeRetention(partitions, { settings: settingsOf([query.set ?? []].flat()) })
    },
  )
}

function settingsOf(assumed: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    assumed.map((text) => {
      const at = text.indexOf('=')
      if (at <= 0) throw new HttpProblem(400, 'Invalid request', `set must be NAME=VALUE, not '${text}'`)
      return [text.slice(0, at).trim(), text.slice(at + 1)]
    }),
  )
}
