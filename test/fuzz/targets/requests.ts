/**
 * Kafka requests to a whole broker: every API in every version, and then many requests of a few related APIs,
 * which build on each other. Each gets a response that can be decoded, or closes its connection. Afterwards the
 * broker holds no memory for them, restarts, and still has the records of a topic that no request has named.
 */
// Loading it on demand would take real time, in which the virtual clock runs ahead.
import 're2js'
import assert from 'node:assert/strict'
import { Reader } from '../../../src/base/bytes.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { decodeResponseHeader, peekApi } from '../../../src/protocol/header.ts'
import type { AnyApi } from '../../../src/protocol/notation.ts'
import { TransactionalProducer } from '../../broker/transactions/producer.ts'
import { apiByKey } from '../../protocol/apis.ts'
import { type Client, frameOf } from '../../server/fixture.ts'
import { Node } from '../../support/node.ts'
import { assertNoBug, inTime, pending, within } from '../broker-checks.ts'
import type { FuzzCase } from '../fuzz-case.ts'
import { mutateRequest, sized } from '../mutations.ts'
import { fuzzedTopics, Values } from '../values.ts'

const settings = {
  'lograft.partitions.max': 100,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  tickMs: 250,
}
/** Requests are allowed until the fuzzer creates an ACL for their resource. */
const authorizer = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': true,
}
const apis = [...apiByKey.values()]
const families = [
  /Produce|Fetch|Offsets|Records|Epoch|Retention/,
  /Group|Heartbeat|Offset[CFD]/,
  /Txn|Transactions|Produce/,
  /Topic|Partition|Metadata|Leaders|LogDirs/,
  /Config|Produce$|Fetch/,
  /Acls|Quotas|Scram|Features|Metadata/,
]
/** These wait for as long as the request says. */
const waitingApis = /^(Fetch|JoinGroup|SyncGroup)$/
/** Follows every request. Its response tells that the request was completed without one. */
const probeId = 0x70726f62
const probe = frameOf(ApiVersions, 0, {}, probeId)

export async function fuzzRequests(fuzz: FuzzCase): Promise<void> {
  const node = new Node({ settings: fuzz.seed % 2 === 0 ? { ...settings, ...authorizer } : settings })
  await node.start()
  const values = new Values(fuzz)
  const untouched = await prepare(node, values)
  const sender = new Sender(fuzz, node, values, untouched)
  const family = fuzz.pick(families)
  const related = apis.filter(({ name }) => family.test(name))
  for (let count = 0; count < 300; count++) {
    const api = fuzz.pick(related)
    await sender.send(api, api.min + fuzz.below(api.max - api.min + 1))
  }
  const all = apis.flatMap((api) =>
    Array.from({ length: api.max - api.min + 1 }, (_, at) => [api, api.min + at] as const),
  )
  for (const [api, version] of fuzz.shuffled(all)) await sender.send(api, version)

  fuzz.input = () => 'the state after all requests'
  sender.disconnect()
  // Sessions and transactions time out, and the logs are compacted.
  await node.clock.advance(20_000)
  const { broker } = node
  await inTime(node, 'the shutdown', node.stop())
  const { requestBytes, outboundBytes, fetchesParked } = broker.figures()
  assert.deepEqual([requestBytes, outboundBytes, fetchesParked], [0, 0, 0], 'memory of requests is released')
  // The fuzzer may have stored ACLs that would deny the fetch.
  node.settings = { ...settings, 'lograft.acls.ignore': true }
  await inTime(node, 'the restart', node.start())
  assert.deepEqual(await inTime(node, 'a fetch', node.consume('untouched')), ['a'])
  assert.deepEqual(node.eventNames('error'), [], 'what was stored can be read')
  await inTime(node, 'the shutdown', node.stop())
}

/** Returns the id of the topic that must stay untouched. */
async function prepare(node: Node, values: Values): Promise<string> {
  for (const name of fuzzedTopics) {
    const policy = name === 'compacted' ? 'compact' : 'delete'
    values.learn(await node.createTopic(name, 2, { 'cleanup.policy': policy }), 'topicId')
  }
  const configs = { 'retention.ms': '-1', 'retention.bytes': '-1', 'cleanup.policy': 'delete' }
  const untouched = await node.createTopic('untouched', 1, configs)
  await node.produce('untouched', ['a'])
  await node.commit('h', 'events', 0)
  const producer = new TransactionalProducer(node, 2)
  await producer.findCoordinator()
  await producer.init()
  await producer.produce('events', ['a'])
  values.learn({ producerId: producer.producerId, producerEpoch: producer.producerEpoch })
  ;(await node.client).frames.end()
  return untouched
}

class Sender {
  readonly fuzz: FuzzCase
  readonly node: Node
  readonly values: Values
  readonly untouchedId: string
  #client: Client | null = null
  #isThrottled = false

  constructor(fuzz: FuzzCase, node: Node, values: Values, untouchedId: string) {
    this.fuzz = fuzz
    this.node = node
    this.values = values
    this.untouchedId = untouchedId
  }

  async send(api: AnyApi, version: number): Promise<void> {
    const { fuzz, node } = this
    const request = this.#request(api, version)
    fuzz.input = () => `${api.name} v${version} ${request.toString('hex', 0, 300)}`
    if (this.#client?.isClosed !== false) this.#client = (await node.connect()).frames
    const bytes = Buffer.concat([sized(request), probe])
    const split = fuzz.below(bytes.length)
    for (const chunk of [bytes.subarray(0, split), bytes.subarray(split)])
      if (chunk.length > 0) this.#client.write(chunk)
    const outcome = this.#outcome(this.#client, request)
    const result = await within(node, 1000, outcome)
    this.#isThrottled ||= node.eventNames('info').includes('quota.throttled')
    const mayWait = this.#isThrottled || waitingApis.test(servedApi(request)?.name ?? '')
    if (result === pending && mayWait) this.disconnect()
    fuzz.count(result === pending && mayWait ? 'waiting' : await inTime(node, 'the request', outcome))
    assertNoBug(node)
  }

  disconnect(): void {
    this.#client?.end()
    this.#client = null
  }

  #request(api: AnyApi, version: number): Buffer {
    const { fuzz, values } = this
    values.hostility = fuzz.pick([0, 0.05, 0.3])
    const value = values.struct(api.requestShape, { version, isFlexible: api.isFlexible(version) })
    const valid = frameOf(api, version, value as never).subarray(4)
    return fuzz.chance(0.6) ? valid : mutateRequest(fuzz, valid, api, version)
  }

  async #outcome(client: Client, request: Buffer): Promise<string> {
    const frame = await client.frame()
    if (frame === null) return 'closed'
    if (frame.readInt32BE(0) === probeId) return 'no response'
    const api = servedApi(request)
    assert.ok(api !== undefined, 'only a served API gets a response')
    const { apiVersion } = peekApi(request)
    const version = apiVersion >= api.min && apiVersion <= api.max ? apiVersion : 0
    const reader = new Reader(frame)
    assert.equal(
      decodeResponseHeader(reader, api.responseHeaderVersion(version)).correlationId,
      request.readInt32BE(4),
    )
    const response = api.decodeResponse(reader, version)
    const text = JSON.stringify(response, (_, value) => (typeof value === 'bigint' ? 0 : value))
    if (!text.includes(this.untouchedId)) this.values.learn(response)
    await client.frame()
    if (!/rrorCode":[^0]/.test(text)) this.fuzz.count(`succeeded ${api.name}`)
    return 'responded'
  }
}

function servedApi(request: Buffer): AnyApi | undefined {
  return request.length < 4 ? undefined : apiByKey.get(peekApi(request).apiKey)
}
