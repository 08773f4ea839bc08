// @slow sends hundreds of requests of many megabytes to a real process
/** A broker with 1 GiB survives the largest request that it accepts, for every list of every API. */
import t from 'tap'
import { Reader } from '../../src/base/bytes.ts'
import { uuidOf, zeroUuid } from '../../src/base/uuid.ts'
import { entriesPerConfigList, entryLimitsOf } from '../../src/config/request-entries.ts'
import { resourceType } from '../../src/handlers/configs/config-resource.ts'
import { apiHandlers } from '../../src/handlers/table.ts'
import { nodeWorld } from '../../src/io/node-world.ts'
import { FindCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import type { AnyField, Shape } from '../../src/protocol/field.ts'
import { decodeRequestHeader } from '../../src/protocol/header.ts'
import type { AnyApi } from '../../src/protocol/notation.ts'
import { Client, frameOf } from '../server/fixture.ts'
import { NodeClient } from '../support/node.ts'
import { startBroker } from '../support/process-cluster.ts'
import { settingsOf } from '../support/settings.ts'
import { batchOf } from './fixture.ts'

t.setTimeout(3_600_000)

const heapMiB = 512
/** Half of the heap is taken, as by the state of a broker that is in use. */
const container = `
  process.constrainedMemory = () => 2 ** 30
  if ((await import('node:worker_threads')).isMainThread)
    globalThis.ballast = Array.from({ length: ${heapMiB / 2} }, () => new Array(2 ** 17).fill(0.5))`
const nodeFlags = [
  `--max-old-space-size=${heapMiB}`,
  '--import',
  `data:text/javascript,${encodeURIComponent(container)}`,
]
const entriesMax = entryLimitsOf(settingsOf({ heapBytesMax: heapMiB * 2 ** 20 }), 0).request

/** The elements of the long list are all different, all name something that exists, or have the longest text. */
const fillings = ['distinct', 'repeated', 'long'] as const

const withConfigLists = ['CreateTopics.topics', 'DescribeConfigs.resources']

interface Plan {
  readonly version: number
  readonly isFlexible: boolean
  /** The path of the list that is filled. Every other list has one element. */
  readonly list: string
  readonly filling: (typeof fillings)[number]
  readonly count: number
  readonly topicId: string
}

const numbers: readonly (readonly [RegExp, number])[] = [
  [/sessionTimeoutMs$/, 10_000],
  [/Ms$/, 100],
  [/Bytes$|Limit$/, 1_000_000],
  [/acks$|replicaId$|Epoch$|generationId|timestamp$|replicationFactor$|numPartitions$/i, -1],
  [/iterations$/, 4096],
  [/resourceType/, 2],
  [/patternType|permissionType|operation$/, 3],
]

const texts: readonly (readonly [RegExp, string])[] = [
  [/configs\.name$|configurationKeys/, 'retention.ms'],
  [/\.value$/, '100000000'],
  [/ops\.key$/, 'producer_byte_rate'],
  [/entityType$/, 'user'],
  [/principal/i, 'User:alice'],
  [/protocolType$/, 'consumer'],
  [/memberId$/, ''],
]

const lookUp = <T>(table: readonly (readonly [RegExp, T])[], path: string): T | undefined =>
  table.find(([pattern]) => pattern.test(path))?.[1]

function fieldsOf(shape: Shape, { version, isFlexible }: Pick<Plan, 'version' | 'isFlexible'>) {
  return Object.entries(shape).filter(
    ([, { presence }]) =>
      version >= presence.since && version < presence.until && (presence.tag === null || isFlexible),
  )
}

function listsOf(
  { type }: Pick<AnyField, 'type'>,
  wire: Pick<Plan, 'version' | 'isFlexible'>,
  path = '',
): string[] {
  if (type.kind === 'array') return [path, ...listsOf(type.element, wire, `${path}[]`)]
  if (type.kind !== 'struct') return []
  return fieldsOf(type.shape, wire).flatMap(([name, field]) => listsOf(field, wire, `${path}.${name}`))
}

/** @param n the position in the filled list, for the values that differ between its elements */
function generate({ type }: Pick<AnyField, 'type'>, plan: Plan, path = '', n?: number): unknown {
  const name = path.replaceAll('[]', '')
  switch (type.kind) {
    case 'struct': {
      const fields = fieldsOf(type.shape, plan)
      const value = Object.fromEntries(
        fields.map(([key, field]) => [key, generate(field, plan, `${path}.${key}`, n)]),
      )
      // Where a request can have both, the name does more, such as creating a topic.
      return 'name' in value && 'topicId' in value ? { ...value, topicId: zeroUuid } : value
    }
    case 'array':
      if (path === plan.list)
        return Array.from({ length: plan.count }, (_, at) =>
          generate(type.element, plan, `${path}[]`, plan.filling === 'repeated' ? undefined : at),
        )
      // A list inside the filled one is empty where it can be, which leaves the most entries for the outer one.
      if (!plan.list.startsWith(path) && (n !== undefined || path.startsWith(plan.list))) return []
      return [generate(type.element, plan, `${path}[]`, n)]
    case 'string':
      if (n === undefined) return lookUp(texts, name) ?? 'events'
      // One character beyond Latin-1 doubles the heap of a string.
      return plan.filling === 'long' ? `${n}€`.padEnd(32_000, 'x') : (lookUp(texts, name) ?? `n${n}`)
    case 'uuid': {
      if (n === undefined) return plan.topicId
      const bytes = Buffer.alloc(16, 1)
      bytes.writeInt32BE(n)
      return uuidOf(bytes)
    }
    case 'bool':
      return /^\.(include|allow)/.test(name)
    case 'bytes':
      return /records$/.test(name) ? batch : Buffer.alloc(8)
    case 'records':
      return [batch]
    case 'bigint64':
      return 0n
    default:
      // Unlike a topic, a group has configs whether or not it exists.
      if (n !== undefined && name === '.resources.resourceType') return resourceType.group
      return lookUp(numbers, name) ?? (type.kind === 'int32' ? (n ?? 0) : 0)
  }
}

const batch = batchOf(['x'])

function requestOf(api: AnyApi, plan: Plan): { frame: Buffer; entries: number } {
  const request = generate({ type: { kind: 'struct', shape: api.requestShape } }, plan)
  const frame = frameOf(api, plan.version, request as never)
  const reader = new Reader(frame, 4)
  decodeRequestHeader(reader, api.requestHeaderVersion(plan.version))
  api.decodeRequest(reader, plan.version)
  return { frame, entries: reader.entries }
}

/** The request whose list has as many elements as the limit allows, or null if the filling does not apply to it. */
function largestOf(api: AnyApi, plan: Omit<Plan, 'count'>): Buffer | null {
  const entriesOf = (count: number) => requestOf(api, { ...plan, count }).entries
  const entriesPerElement = (entriesOf(11) - entriesOf(1)) / 10
  if (plan.filling === 'long' && entriesPerElement < 80) return null
  // Text makes the first estimate a little too high.
  const countMax = entriesMax / (withConfigLists.includes(api.name + plan.list) ? entriesPerConfigList : 1)
  for (let count = Math.floor(Math.min(countMax, entriesMax / entriesPerElement)); ;) {
    const { frame, entries } = requestOf(api, { ...plan, count })
    if (entries <= entriesMax) return frame
    count = Math.floor((count * entriesMax) / entries)
  }
}

/** Each list in the newest version that has it. */
function versionsByList(api: AnyApi): Map<string, Pick<Plan, 'version' | 'isFlexible'>> {
  const found = new Map<string, Pick<Plan, 'version' | 'isFlexible'>>()
  for (let version = api.min; version <= api.max; version++) {
    const wire = { version, isFlexible: api.isFlexible(version) }
    for (const list of listsOf({ type: { kind: 'struct', shape: api.requestShape } }, wire))
      found.set(list, wire)
  }
  return found
}

for (const { api } of apiHandlers) {
  const lists = versionsByList(api)
  if (lists.size === 0) continue
  t.test(api.name, async (t) => {
    const node = await startBroker(t, {}, { nodeFlags })
    const [host = '', port] = node.bootstrap.split(':')
    const connect = async () =>
      new Client(await nodeWorld().net.connect({ host, port: Number(port), timeoutMs: 60_000 }))
    const admin = new NodeClient(await connect())
    const topicId = await admin.createTopic('events')
    for (const keyType of [0, 1]) await admin.ask(FindCoordinator, { keyType, coordinatorKeys: ['any'] })
    for (const [list, wire] of lists) {
      for (const filling of fillings) {
        const frame = largestOf(api, { ...wire, list, filling, topicId })
        if (frame === null) continue
        const client = await connect()
        client.write(frame)
        await client.frame()
        client.destroy()
        const what = `v${wire.version} ${list}, ${filling}`
        const isServing = await admin.ask(FindCoordinator, { keyType: 0, coordinatorKeys: ['any'] }).then(
          () => true,
          () => false,
        )
        if (!t.ok(isServing, what, { output: node.text.slice(-1000) })) return
      }
    }
    t.notMatch(
      node.events.map(({ msg }) => msg).join('\n'),
      /the request has more than|in its response/,
      'all were decoded',
    )
    t.equal(node.counts.get('request.failed'), undefined)
    await node.kill()
  })
}
