/** /api/topics: topics, their partitions and configs. */
import type { FastifyInstance } from 'fastify'
import { KafkaError, type TopicMetadata } from '../../../client/client.ts'
import type { BrokerStatus } from '../../broker/status.ts'
import { plainValues } from '../../config/plain-values.ts'
import { table, topicSettingDefaults } from '../../config/table.ts'
import { growthWarning } from '../../operations/add-partitions.ts'
import { alterConfigs } from '../../operations/alter-configs.ts'
import { executeTrim, planTrim } from '../../operations/trim/trim-topic.ts'
import { onTopic } from '../../protocol/acl.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { callerOf, type HttpCaller } from '../access/caller.ts'
import { needsTopic } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { HttpProblem } from '../problem.ts'
import { topicApi } from '../routes/topics.ts'
import { serve } from '../serve.ts'
import { readerOf, topicMetadataOf, topicToChange } from './leaders.ts'
import { pageByName } from './paging.ts'
import { offsetsOf, remoteSizeOf } from './topic-offsets.ts'

export const topicListing = ({ name, topicId, isInternal, partitions }: TopicMetadata) => ({
  name,
  topicId,
  isInternal,
  partitions: partitions.length,
  replicationFactor: partitions[0]?.replicas.length ?? 0,
})

/** Adds the cleanup policy to those topics whose configs the caller may describe. */
export function withCleanupPolicies<Listed extends Pick<TopicMetadata, 'name' | 'topicId'>>(
  topics: readonly Listed[],
  caller: HttpCaller,
  status: BrokerStatus,
): (Listed & { cleanupPolicy?: string })[] {
  return topics.map((topic) => {
    const policies = caller.may(onTopic('DescribeConfigs', topic.name))
      ? status.cleanupPolicy(topic.topicId)
      : null
    return policies === null ? topic : { ...topic, cleanupPolicy: policies.join(',') }
  })
}

/** @throws HttpProblem 409 for a topic that the brokers or the schema registry maintain */
function refuseInternal({ name, isInternal }: TopicMetadata): void {
  if (isInternal || name === schemasTopicName)
    throw new HttpProblem(
      409,
      'Internal topic',
      `topic '${name}' is maintained by the brokers`,
      'POLICY_VIOLATION',
    )
}

export function topicRoutes(app: FastifyInstance, { reports, status }: HttpContext): void {
  serve(app, topicApi['GET /api/topics'], 'per resource', async (request) => {
    const topics = await readerOf(request).listTopics({ internal: true })
    const { items, next } = pageByName(topics.map(topicListing), ({ name }) => name, request.query)
    return { items: withCleanupPolicies(items, callerOf(request), status), next }
  })

  serve(app, topicApi['POST /api/topics'], 'per resource', async (request, reply) => {
    const { body } = request
    const [created] = await callerOf(request)
      .client.admin()
      .createTopics([{ ...body, configs: plainValues(body.configs ?? {}) }])
    return reply
      .code(201)
      .header('location', `/api/topics/${encodeURIComponent(body.name)}`)
      .send(created)
  })

  serve(app, topicApi['GET /api/topics/:topic'], needsTopic('Describe'), async (request) => {
    const topic = await topicMetadataOf(readerOf(request), request.params.topic)
    const offsets = (await offsetsOf([topic], reports, callerOf(request).client)).topics.get(topic.topicId)
    return {
      ...topic,
      partitions: topic.partitions.map((partition) => {
        const log = offsets?.partitions[partition.index]
        const { logStart = -1, highWatermark = -1, bytes = null } = log ?? {}
        return { ...partition, logStart, highWatermark, bytes, ...remoteSizeOf([log]) }
      }),
    }
  })

  serve(app, topicApi['DELETE /api/topics/:topic'], needsTopic('Delete'), async (request, reply) => {
    if (request.query.topicId !== undefined) await topicToChange(request)
    await callerOf(request).client.admin().deleteTopics([request.params.topic])
    return reply.code(204).send()
  })

  serve(app, topicApi['DELETE /api/topics/:topic/records'], needsTopic('Delete'), async (request) => {
    const topic = await topicToChange(request)
    const policies = status.cleanupPolicy(topic.topicId)
    if (policies === null)
      throw new HttpProblem(
        503,
        'Topic not ready',
        `this broker does not know '${topic.name}' yet: try again`,
      )
    refuseInternal(topic)
    const plan = await planTrim(readerOf(request), topic, { before: 'end', policies }).catch(throwUnavailable)
    const starts = await executeTrim(callerOf(request).client.admin(), plan)
    return {
      partitions: plan.trims.map(({ partition: index, to, kept }) => ({
        index,
        logStart: starts.get(index) ?? to,
        kept,
      })),
    }
  })

  serve(app, topicApi['PATCH /api/topics/:topic'], needsTopic('Alter'), async (request, reply) => {
    const { params, query, body } = request
    const topic = await topicToChange(request)
    refuseInternal(topic)
    const warning = growthWarning({
      topic: topic.name,
      from: topic.partitions.length,
      to: body.partitions,
      policy: status.cleanupPolicy(topic.topicId)?.join() ?? null,
    })
    if (warning !== null && query.force !== true) {
      const detail = `${warning}. To add the partitions, pass force=true`
      throw new HttpProblem(409, 'Confirmation needed', detail, 'POLICY_VIOLATION', { warning })
    }
    await callerOf(request).client.admin().createPartitions(params.topic, body.partitions)
    return reply.code(204).send()
  })

  serve(app, topicApi['GET /api/topics/:topic/configs'], needsTopic('DescribeConfigs'), async (request) => {
    const configs = await readerOf(request).describeConfigs({ type: 'topic', name: request.params.topic })
    return configs.map((config) => {
      const setting = topicSettingDefaults.get(config.name)
      return { ...config, documentation: setting === undefined ? null : table[setting].doc }
    })
  })

  serve(
    app,
    topicApi['PATCH /api/topics/:topic/configs'],
    needsTopic('AlterConfigs'),
    async (request, reply) => {
      const { params, query, body } = request
      if (query.topicId !== undefined) await topicToChange(request)
      const admin = callerOf(request).client.admin()
      await alterConfigs(
        admin,
        { type: 'topic', name: params.topic },
        plainValues(body),
        'cannot restore the default',
      )
      return reply.code(204).send()
    },
  )
}

/** The status of a timeout would say that the outcome is unknown. */
function throwUnavailable(error: unknown): never {
  if (!(error instanceof KafkaError) || error.code !== 'REQUEST_TIMED_OUT') throw error
  throw new KafkaError('LEADER_NOT_AVAILABLE', `nothing was deleted: ${error.message}`)
}
