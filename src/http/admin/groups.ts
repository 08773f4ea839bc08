/** /api/groups: consumer groups, their lag, and resets of their offsets. */

import { type Static, Type } from '@sinclair/typebox'
import type { FastifyInstance } from 'fastify'
import { onTopic } from '../../base/acl.ts'
import { callerOf, type HttpCaller } from '../access/caller.ts'
import { needsGroup } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { GroupParams, PageQuery, pageOf, strict } from '../operations/schemas.ts'
import { HttpProblem } from '../problem.ts'
import { pageByName as page } from './paging.ts'

const tags = ['groups']

const GroupListing = Type.Object({
  groupId: Type.String(),
  protocolType: Type.String(),
  state: Type.String(),
})
const Member = Type.Object({
  memberId: Type.String(),
  groupInstanceId: Type.Union([Type.String(), Type.Null()]),
  clientId: Type.String(),
  host: Type.String(),
})
const Group = Type.Object({
  groupId: Type.String(),
  state: Type.String(),
  protocol: Type.String(),
  coordinator: Type.Integer(),
  members: Type.Array(Member),
  partitions: Type.Array(
    Type.Object({
      topic: Type.String(),
      partition: Type.Integer(),
      committed: Type.Integer({ description: '-1 when no offset is committed' }),
      end: Type.Integer(),
      lag: Type.Integer({ description: 'records; -1 when no offset is committed' }),
      lagSeconds: Type.Union([Type.Number(), Type.Null()], {
        description:
          'the age of the next record to process; null when there is none, or without Read on the topic',
      }),
      memberId: Type.Union([Type.String(), Type.Null()]),
    }),
  ),
})
const Reset = strict({
  to: Type.Union([Type.Literal('beginning'), Type.Literal('end'), Type.Integer({ minimum: 0 })]),
  topics: Type.Optional(Type.Array(Type.String(), { minItems: 1 })),
  dryRun: Type.Boolean({ default: false, description: 'return what would change, and change nothing' }),
})
const ResetOffset = Type.Object({
  topic: Type.String(),
  partition: Type.Integer(),
  from: Type.Integer(),
  to: Type.Integer(),
})

export function groupRoutes(app: FastifyInstance, { clock }: HttpContext): void {
  app.get<{ Querystring: Static<typeof PageQuery> }>(
    '/api/groups',
    {
      config: { access: 'per resource' },
      schema: { tags, querystring: PageQuery, response: { 200: pageOf(GroupListing) } },
    },
    async (request) =>
      page(await callerOf(request).client.admin().listGroups(), ({ groupId }) => groupId, request.query),
  )

  app.get<{ Params: Static<typeof GroupParams> }>(
    '/api/groups/:group',
    {
      config: { access: needsGroup('Describe') },
      schema: { tags, params: GroupParams, response: { 200: Group } },
    },
    async (request) => {
      const { params } = request
      const admin = callerOf(request).client.admin()
      const group = await admin.describeGroup(params.group)
      const offsets = await admin.groupOffsets(group)
      if (group.state === 'Dead' && offsets.length === 0) {
        throw new HttpProblem(
          404,
          'Unknown group',
          `there is no group '${params.group}'`,
          'GROUP_ID_NOT_FOUND',
        )
      }
      const ages = await agesOf(callerOf(request), offsets)
      return {
        ...group,
        partitions: offsets.map(({ member, ...offset }, i) => ({
          ...offset,
          lagSeconds: ages[i] ?? null,
          memberId: member?.memberId ?? null,
        })),
      }
    },
  )

  /** The age of the first record that the group has not processed, by its timestamp. */
  async function agesOf(
    caller: HttpCaller,
    offsets: readonly { topic: string; partition: number; committed: number; lag: number }[],
  ): Promise<(number | null)[]> {
    const now = clock.now()
    return await Promise.all(
      offsets.map(async ({ topic, partition, committed, lag }) => {
        if (lag <= 0) return lag === 0 ? 0 : null
        if (!caller.may(onTopic('Read', topic))) return null
        const consumer = caller.client.consumer({
          assignments: [{ topic, partition, from: committed }],
          offsetReset: 'earliest',
          stopAtEnd: true,
          partitionBytesMax: 1,
        })
        try {
          for await (const { timestamp } of consumer) return Math.max(0, now - timestamp) / 1000
          return null
        } finally {
          await consumer.close()
        }
      }),
    )
  }

  app.post<{ Params: Static<typeof GroupParams>; Body: Static<typeof Reset> }>(
    '/api/groups/:group/reset-offsets',
    {
      config: { access: needsGroup('Read') },
      schema: { tags, params: GroupParams, body: Reset, response: { 200: Type.Array(ResetOffset) } },
    },
    (request) => callerOf(request).client.admin().resetOffsets(request.params.group, request.body),
  )

  app.delete<{ Params: Static<typeof GroupParams> }>(
    '/api/groups/:group',
    { config: { access: needsGroup('Delete') }, schema: { tags, params: GroupParams } },
    async (request, reply) => {
      const { params } = request
      const admin = callerOf(request).client.admin()
      await admin.deleteGroups([params.group])
      return reply.code(204).send()
    },
  )
}
