/** A broker with fake partitions, which gets requests in any version over the wire format. */

import { Reader } from '../../src/base/bytes.ts'
import type { BrokerEvent } from '../../src/base/event.ts'
import type { Broker } from '../../src/broker/broker.ts'
import { Leaders } from '../../src/broker/cluster/leaders.ts'
import { ProducerIds } from '../../src/broker/controller/producer-ids.ts'
import { FetchSessions } from '../../src/broker/fetch/fetch-sessions.ts'
import { BatchValidator } from '../../src/broker/partitions/batch-validator.ts'
import { DirectWrites } from '../../src/broker/partitions/direct-writes.ts'
import { Partition } from '../../src/broker/partitions/partition.ts'
import { Purgatory } from '../../src/broker/partitions/purgatory.ts'
import { RefusedSequences } from '../../src/broker/partitions/refused-sequences.ts'
import type { ValidationThread } from '../../src/broker/partitions/validation-threads.ts'
import { type TopicSettings, topicSettings } from '../../src/config/topic-settings.ts'
import type { ApiHandler } from '../../src/handlers/handler.ts'
import type { ProduceOrder } from '../../src/handlers/produce-order.ts'
import { apiHandlers } from '../../src/handlers/table.ts'
import { LoopBudget } from '../../src/io/loop-budget.ts'
import { nodeWorld } from '../../src/io/node-world.ts'
import { newestLevel } from '../../src/machines/cluster/features.ts'
import { emptyClusterState, type Topic } from '../../src/machines/cluster/state.ts'
import { decodeResponseHeader } from '../../src/protocol/header.ts'
import type { AnyApi, RequestInput, ResponseOf } from '../../src/protocol/notation.ts'
import { BatchBuilder, type BatchOptions } from '../../src/records/records.ts'
import { Dispatch } from '../../src/server/dispatch.ts'
import { FakeReplica } from '../broker/fake-replica.ts'
import { frameOf } from '../server/fixture.ts'
import { ManualClock } from '../server/world.ts'
import { bytesOf } from '../support/encoded-response.ts'
import { type SettingValues, settingsOf } from '../support/settings.ts'
import { socketlessOrder } from './socketless-order.ts'

export const topicId = '11111111-1111-4111-8111-111111111111'

export interface HandlerFixture {
  readonly broker: Broker
  readonly clock: ManualClock
  readonly events: BrokerEvent[]
  /** The partitions of topic 'events'. This broker does not have the third, partition 2. */
  readonly replicas: readonly [FakeReplica, FakeReplica]
  readonly partitions: readonly [Partition, Partition]
  /** Returns undefined when there is no response. */
  ask<A extends AnyApi>(
    api: A,
    version: number,
    request: RequestInput<A>,
    options?: { connection?: string; reserved?: number; produceOrder?: ProduceOrder },
  ): Promise<ResponseOf<A> | undefined>
}

export function startHandlers(
  options: {
    settings?: SettingValues
    /** Replaces 'events'. */
    topicName?: string
    configs?: Record<string, string>
    handlers?: readonly ApiHandler[]
    allocate?: () => Promise<{ first: number; count: number }>
    clock?: ManualClock
    threads?: readonly ValidationThread[]
    /** Takes the place of the partitions on fake replicas. */
    hosted?: (topic: Topic, index: number, settings: TopicSettings) => Partition | undefined
  } = {},
): HandlerFixture {
  const settings = settingsOf(options.settings ?? {})
  const clock = options.clock ?? new ManualClock()
  const events: BrokerEvent[] = []
  const onEvent = (event: BrokerEvent) => void events.push(event)
  const configs = new Map(Object.entries(options.configs ?? {}))
  const topic = {
    name: options.topicName ?? 'events',
    id: topicId,
    placements: [[1], [1], [2]],
    configs,
    reassignments: new Map(),
    histories: new Map(),
  }
  const image = emptyClusterState()
  image.topics.add(topic)
  const internal = { name: '__consumer_offsets', id: '22222222-2222-4222-8222-222222222222' }
  image.topics.add({
    ...internal,
    placements: [[1]],
    configs: new Map(),
    reassignments: new Map(),
    histories: new Map(),
  })
  image.brokers.set(2, {
    id: 2,
    diskId: 'd',
    host: 'two.example',
    port: 9092,
    rack: 'b',
    peerHost: null,
    maxLevel: newestLevel,
    peerPort: 0,
  })
  const replicas = [new FakeReplica(), new FakeReplica()] as const
  const effective = topicSettings(settings, configs)
  const partitionOf = (replica: FakeReplica, index: number) =>
    new Partition({ topic, index, replica, settings: effective, onEvent })
  const partitions = [partitionOf(replicas[0], 0), partitionOf(replicas[1], 1)] as const
  let blocks = 0
  const allocate = options.allocate ?? (async () => ({ first: 1000 * ++blocks, count: 2 }))
  const loopBudget = new LoopBudget(clock, settings.knobs.turnMsMax)
  const broker = {
    nodeId: 1,
    clusterId: 'cluster',
    dataDir: '/data',
    world: { clock, disk: { freeBytes: () => 5_000_000, totalBytes: () => 8_000_000 } },
    settings,
    image,
    features: { level: newestLevel, maxLevel: newestLevel },
    loopBudget,
    purgatory: new Purgatory(clock, loopBudget, settings.knobs),
    fetchSessions: new FetchSessions({ clock, random: nodeWorld().random }, settings),
    validator: new BatchValidator({
      clock,
      loopBudget,
      knobs: settings.knobs,
      threads: options.threads ?? [],
      onEvent,
    }),
    refusedSequences: new RefusedSequences(),
    directWrites: new DirectWrites(undefined),
    producerIds: new ProducerIds({ allocateProducerIds: allocate }),
    partition: (id: string, index: number) => {
      if (id !== topicId) return undefined
      return options.hosted === undefined ? partitions[index] : options.hosted(topic, index, effective)
    },
    fault: () => undefined,
    retention: { listStart: ({ start }: { start: number }) => start },
    leaders: new Leaders(clock),
    controllerId: 1,
    isAlive: (nodeId: number) => nodeId === 1 || image.brokers.has(nodeId),
    advertised: [{ name: 'PLAINTEXT', protocol: 'PLAINTEXT', host: 'localhost', port: 9092 }],
    listeners: [{ name: 'PLAINTEXT', protocol: 'PLAINTEXT', host: '', port: 9092 }],
    endpoint: (nodeId: number) => image.brokers.get(nodeId),
    event: onEvent,
    hourlyEvents: { reportLimited: () => {} },
    migrationFence: { admit: (write: () => unknown) => write() },
  } as unknown as Broker
  const dispatch = new Dispatch(broker, options.handlers ?? apiHandlers)
  const sharedOrder = socketlessOrder()

  return {
    broker,
    clock,
    events,
    replicas,
    partitions,
    async ask<A extends AnyApi>(
      api: A,
      version: number,
      request: RequestInput<A>,
      { connection = 'c', reserved = 2 ** 30, produceOrder = sharedOrder } = {},
    ): Promise<ResponseOf<A> | undefined> {
      const frame = frameOf(api, version, request, 42).subarray(4)
      const caller = {
        id: connection,
        origin: { listener: 'PLAINTEXT', principal: 'User:ANONYMOUS', address: '127.0.0.1' },
        reserve: (bytes: number) => Math.min(bytes, reserved),
        software: { name: '', version: '' },
        produceOrder,
      }
      const answer = await dispatch.run(frame, dispatch.route(frame), caller)
      if (answer === null) return undefined
      const reader = new Reader(await bytesOf(answer), 4)
      decodeResponseHeader(reader, api.responseHeaderVersion(version))
      return api.decodeResponse(reader, version) as ResponseOf<A>
    },
  }
}

/** A batch of records with these values, as a producer sends it. */
export function batchOf(
  values: readonly string[],
  options: Partial<BatchOptions> & { timestamp?: number } = {},
): Buffer {
  const { timestamp = 1_700_000_000_000, ...rest } = options
  const builder = new BatchBuilder({ codec: 'none', ...rest })
  for (const value of values) builder.append({ timestamp, key: null, value: Buffer.from(value), headers: [] })
  return builder.build()
}
