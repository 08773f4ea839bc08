/** POST /api/topics/:topic/records. The body stays bytes until the worker thread has made batches of it. */

import type { FastifyInstance, FastifyRequest } from 'fastify'
import { KafkaError } from '../../../client/client.ts'
import type { KnownTopic, TopicDirectory } from '../../gateway/gateway.ts'
import { unknownTopic } from '../../gateway/leaders.ts'
import { onTopicOrCluster } from '../../protocol/acl.ts'
import { callerOf, type HttpCaller } from '../access/caller.ts'
import { needsTopic, permissionText } from '../access/route-access.ts'
import { checkTopicId } from '../admin/leaders.ts'
import type { HttpContext } from '../context.ts'
import { HttpProblem } from '../problem.ts'
import { type ProduceQuery, recordApi } from '../routes/records.ts'
import { serve } from '../serve.ts'
import { CallerSchemas } from './caller-schemas.ts'
import { dismissRoute } from './dismiss-route.ts'
import { resultsOf } from './produce-results.ts'
import { recordProgram } from './record-program.ts'
import { resendRoutes } from './resend-routes.ts'
import { sampleRoute } from './sample-route.ts'
import { type Encoded, type EncodeTask, encode, type FieldOptions } from './worker/encode.ts'

type Source = Omit<EncodeTask, 'target'>

const jsonTypes = ['application/json', /^application\/[\w.-]+\+json/]
const lineTypes = ['application/x-ndjson', 'application/ndjson', 'application/jsonl']
/** A smaller body is encoded on the event loop, which is faster than the round trip to the worker thread. */
const inlineBytesMax = 16 * 1024

export async function produceRoute(
  app: FastifyInstance,
  context: HttpContext,
  topics: TopicDirectory,
): Promise<void> {
  /** Encodes a body as batches. With `mayMove` its buffer may be transferred to the worker, and is then unusable. */
  async function toBatches(task: EncodeTask, schemas: CallerSchemas, mayMove: boolean): Promise<Encoded> {
    const { body, fields } = task
    const hasSchema = (task.schemas ?? fields.key.schema ?? fields.value.schema) !== undefined
    const isOwn = mayMove && body.byteLength === body.buffer.byteLength
    const outcome =
      body.length <= inlineBytesMax && !hasSchema
        ? await encode(task)
        : await context.workers.run(recordProgram, 'encode', task, isOwn ? [body.buffer as ArrayBuffer] : [])
    if (!('missingSchemas' in outcome)) return outcome
    const found = await schemas.toDecode(outcome.missingSchemas, true)
    return await toBatches({ ...task, body: outcome.body, schemas: found }, schemas, mayMove)
  }

  async function findTopic(
    caller: HttpCaller,
    name: string,
    source: Source,
    schemas: CallerSchemas,
    mayCreate: boolean,
  ): Promise<KnownTopic> {
    const known = topics.find(name)
    if (known !== undefined) return known
    // Validate the body first, so that an invalid request creates no topic.
    await toBatches({ ...source, target: null }, schemas, false)
    return await caller.client.batches.leaders.findTopic(name, mayCreate).catch((error: unknown) => {
      if (!(error instanceof KafkaError) || error.code !== 'TOPIC_AUTHORIZATION_FAILED') throw error
      const needed = permissionText(onTopicOrCluster('Create', name))
      const detail = `topic '${name}' does not exist, and ${caller.identity.principal} may not create it: this needs ${needed}`
      throw new HttpProblem(403, 'Forbidden', detail, error.code)
    })
  }

  resendRoutes(app, context, topics)
  dismissRoute(app, context)
  sampleRoute(app, context)
  await app.register(async (scope) => {
    scope.removeAllContentTypeParsers()
    for (const type of [...jsonTypes, ...lineTypes])
      scope.addContentTypeParser(type, { parseAs: 'buffer' }, (_, body, done) => done(null, body))

    serve(scope, recordApi['POST /api/topics/:topic/records'], needsTopic('Write'), async (request) => {
      const { params, query, headers } = request
      const caller = callerOf(request)
      const { batches } = caller.client
      const expectedEnd = expectedEndOf(headers['if-match'])
      const schemas = new CallerSchemas(context.schemas, caller, params.topic)
      const source = {
        ...bodyOf(request),
        fields: await fieldsOf(query, schemas),
        repartition: query.repartition === true,
        nowMs: context.clock.now(),
      }
      const isSingleBatch = expectedEnd !== undefined
      const mayCreate = !isSingleBatch && query.topicId === undefined
      const topic = await findTopic(caller, params.topic, source, schemas, mayCreate)
      checkTopicId(topic.name, topic.id, query.topicId)
      const rules = topics.rulesOf(topic.id)
      if (rules === undefined) throw unknownTopic(topic.name, 'was deleted during the request')
      const stickyPartition = batches.stickyPartition(topic, source.body.length)
      const target = { partitionCount: topic.partitionCount, rules, stickyPartition, isSingleBatch }
      const encoded = await toBatches({ ...source, target }, schemas, !rules.topic.needsSchemaIds)
      const refusedSchemaIds = await schemas.unregistered(encoded.schemaIds)
      // Encode again only to throw the error that names the first record with such an id.
      if (refusedSchemaIds.length > 0)
        await toBatches({ ...source, target: { ...target, refusedSchemaIds } }, schemas, true)
      const { buffer, byteOffset } = encoded.bytes
      const outgoing = encoded.batches.map(({ partition, start, end }) => ({
        partition,
        bytes: Buffer.from(buffer, byteOffset + start, end - start),
      }))
      const [only] = outgoing
      if (expectedEnd === undefined || only === undefined)
        return resultsOf(encoded, await batches.send(topic, outgoing))
      const appended = await batches.sendIf(topic, only, expectedEnd).catch(refuseConflict)
      return resultsOf(encoded, [{ state: 'stored', ...appended }])
    })
  })
}

function bodyOf({ body, headers }: FastifyRequest): Omit<Source, 'fields' | 'repartition' | 'nowMs'> {
  const { 'content-type': type = '', 'content-encoding': compression = 'identity' } = headers
  if (compression.toLowerCase() !== 'identity')
    throw new HttpProblem(
      415,
      'Invalid request',
      `Content-Encoding ${compression} is not supported: send the body uncompressed`,
    )
  return {
    body: body instanceof Uint8Array ? body : new Uint8Array(),
    charset: /;\s*charset\s*=\s*"?([^\s";]+)/i.exec(type)?.[1],
    isNdjson: lineTypes.some((name) => type.toLowerCase().startsWith(name)),
  }
}

async function fieldsOf(query: ProduceQuery, schemas: CallerSchemas): Promise<Source['fields']> {
  const fieldOf = async (side: 'key' | 'value'): Promise<FieldOptions> => {
    const schema = await schemas.toEncode(side, query[`${side}SchemaId`], query[`${side}Subject`])
    const message = query[`${side}Message`]
    if (schema === undefined && message !== undefined)
      throw new HttpProblem(400, 'Invalid request', `${side}Message needs ${side}SchemaId or ${side}Subject`)
    return { encoding: query[`${side}Encoding`] ?? query.encoding, schema, message }
  }
  return {
    key: await fieldOf('key'),
    value: await fieldOf('value'),
    header: { encoding: query.headerEncoding ?? query.encoding },
  }
}

/** `If-Match` has the expected end offset, quoted as an entity tag is. */
function expectedEndOf(ifMatch: string | undefined): number | undefined {
  if (ifMatch === undefined) return undefined
  const [, digits] = /^"?(\d{1,15})"?$/.exec(ifMatch.trim()) ?? []
  if (digits === undefined)
    throw new HttpProblem(400, 'Invalid condition', 'If-Match takes one offset, such as "42"')
  return Number(digits)
}

function refuseConflict(error: unknown): never {
  if (!(error instanceof KafkaError) || error.code !== 'OFFSET_OUT_OF_RANGE') throw error
  throw new HttpProblem(412, 'Another writer was first', error.message, error.code)
}
