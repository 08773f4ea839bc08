/** /api/topics: topics, their partitions and configs. */

import { type Static, Type } from '@sinclair/typebox'
import type { FastifyInstance } from 'fastify'
import { callerOf } from '../access/caller.ts'
import { needsTopic } from '../access/route-access.ts'
import { PageQuery, pageOf, StringOrNull, strict, TopicParams } from '../operations/schemas.ts'
import { pageByName as page } from './paging.ts'

const tags = ['topics']
const Configs = Type.Record(Type.String(), Type.String())

const NewTopic = strict({
  name: Type.String({ minLength: 1, maxLength: 249 }),
  partitions: Type.Optional(Type.Integer({ minimum: 1 })),
  replicationFactor: Type.Optional(Type.Integer({ minimum: 1 })),
  configs: Type.Optional(Configs),
})
const ConfigChanges = Type.Record(Type.String(), StringOrNull, {
  description: 'null restores the default; configs that are not named stay as they are',
})

const TopicListing = Type.Object({
  name: Type.String(),
  topicId: Type.String(),
  isInternal: Type.Boolean(),
  partitions: Type.Integer(),
  replicationFactor: Type.Integer(),
})
const Topic = Type.Object({
  name: Type.String(),
  topicId: Type.String(),
  isInternal: Type.Boolean(),
  partitions: Type.Array(
    Type.Object({
      index: Type.Integer(),
      leader: Type.Integer({ description: '-1 while there is none' }),
      leaderEpoch: Type.Integer(),
      replicas: Type.Array(Type.Integer()),
      inSync: Type.Array(Type.Integer()),
      logStart: Type.Integer({ description: 'the first offset; -1 while the partition has no leader' }),
      highWatermark: Type.Integer({ description: 'the offset after the last committed record' }),
    }),
  ),
})
const ConfigEntry = Type.Object({
  name: Type.String(),
  value: Type.Union([Type.String(), Type.Null()]),
  source: Type.String(),
  isDefault: Type.Boolean(),
})

export function topicRoutes(app: FastifyInstance): void {
  app.get<{ Querystring: Static<typeof PageQuery> }>(
    '/api/topics',
    {
      config: { access: 'per resource' },
      schema: { tags, querystring: PageQuery, response: { 200: pageOf(TopicListing) } },
    },
    async (request) => {
      const { query } = request
      const admin = callerOf(request).client.admin()
      const { items, next } = page(await admin.listTopics({ internal: true }), ({ name }) => name, query)
      return {
        items: items.map((topic) => ({
          ...topic,
          partitions: topic.partitions.length,
          replicationFactor: topic.partitions[0]?.replicas.length ?? 0,
        })),
        next,
      }
    },
  )

  app.post<{ Body: Static<typeof NewTopic> }>(
    '/api/topics',
    { config: { access: 'per resource' }, schema: { tags, body: NewTopic } },
    async (request, reply) => {
      const { body } = request
      const admin = callerOf(request).client.admin()
      const [created] = await admin.createTopics([body])
      return reply
        .code(201)
        .header('location', `/api/topics/${encodeURIComponent(body.name)}`)
        .send(created)
    },
  )

  app.get<{ Params: Static<typeof TopicParams> }>(
    '/api/topics/:topic',
    {
      config: { access: needsTopic('Describe') },
      schema: { tags, params: TopicParams, response: { 200: Topic } },
    },
    async (request) => {
      const { params } = request
      const admin = callerOf(request).client.admin()
      const [topic] = await admin.describeTopics([params.topic])
      const led = (topic?.partitions ?? []).filter(({ leader }) => leader >= 0)
      const offsetsAt = async (at: 'beginning' | 'end') => {
        const found = await admin.listOffsets(
          led.map(({ index }) => ({ topic: params.topic, partition: index, at })),
        )
        return new Map(found.map(({ partition, offset }) => [partition, offset]))
      }
      const [starts, ends] = await Promise.all([offsetsAt('beginning'), offsetsAt('end')])
      return {
        ...topic,
        partitions: topic?.partitions.map((partition) => ({
          ...partition,
          logStart: starts.get(partition.index) ?? -1,
          highWatermark: ends.get(partition.index) ?? -1,
        })),
      }
    },
  )

  app.delete<{ Params: Static<typeof TopicParams> }>(
    '/api/topics/:topic',
    { config: { access: needsTopic('Delete') }, schema: { tags, params: TopicParams } },
    async (request, reply) => {
      const { params } = request
      const admin = callerOf(request).client.admin()
      await admin.deleteTopics([params.topic])
      return reply.code(204).send()
    },
  )

  app.get<{ Params: Static<typeof TopicParams> }>(
    '/api/topics/:topic/configs',
    {
      config: { access: needsTopic('DescribeConfigs') },
      schema: { tags, params: TopicParams, response: { 200: Type.Array(ConfigEntry) } },
    },
    (request) =>
      callerOf(request).client.admin().describeConfigs({ type: 'topic', name: request.params.topic }),
  )

  app.patch<{ Params: Static<typeof TopicParams>; Body: Static<typeof ConfigChanges> }>(
    '/api/topics/:topic/configs',
    {
      config: { access: needsTopic('AlterConfigs') },
      schema: { tags, params: TopicParams, body: ConfigChanges },
    },
    async (request, reply) => {
      const { params, body } = request
      const admin = callerOf(request).client.admin()
      await admin.alterConfigs({ type: 'topic', name: params.topic }, body)
      return reply.code(204).send()
    },
  )
}
