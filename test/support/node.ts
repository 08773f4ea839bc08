/**
 * A single machine whose clock the test advances and whose disk and network take no time, with requests of the Kafka
 * protocol to send to it.
 */

import type { Test } from 'tap'
import { errorName } from '../../src/base/error-codes.ts'
import { Faulted } from '../../src/base/errors.ts'
import type { BrokerEvent } from '../../src/base/event.ts'
import type { Disk } from '../../src/io/world.ts'
import type { RunningBroker } from '../../src/main.ts'
import { CreateTopics } from '../../src/protocol/apis/create-topics.ts'
import { DeleteTopics } from '../../src/protocol/apis/delete-topics.ts'
import { Fetch } from '../../src/protocol/apis/fetch.ts'
import { FindCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import { IncrementalAlterConfigs } from '../../src/protocol/apis/incremental-alter-configs.ts'
import { ListOffsets } from '../../src/protocol/apis/list-offsets.ts'
import { Metadata } from '../../src/protocol/apis/metadata.ts'
import { OffsetCommit } from '../../src/protocol/apis/offset-commit.ts'
import { OffsetFetch } from '../../src/protocol/apis/offset-fetch.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { type AnyApi, type RequestInput, type ResponseOf, zeroUuid } from '../../src/protocol/notation.ts'
import { readRecords } from '../../src/records/records.ts'
import { batchPositions } from '../../src/records/scan.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import type { SimDisk } from '../../src/testkit/world/sim-disk.ts'
import { SimNet } from '../../src/testkit/world/sim-net.ts'
import { batchOf } from '../handlers/fixture.ts'
import { Client } from '../server/fixture.ts'
import { ManualClock, MemoryNet } from '../server/world.ts'
import { Machine, port } from './machine.ts'
import type { SettingValues } from './settings.ts'

export const dataDir = '/srv/lograft/data'

export interface NodeOptions {
  readonly settings?: SettingValues
  readonly seed?: number
  readonly capacityBytes?: number
  readonly nodeId?: number
}

export class Node {
  readonly clock = new ManualClock()
  readonly events: BrokerEvent[] = []
  settings: SettingValues
  nodeId: number
  net = new MemoryNet()
  /** The disk as the running process sees it. */
  mount: Disk
  isPortTaken = false
  /** When set, decides about each disk operation. */
  onDisk: Machine['onDisk'] = null
  readonly #random: SeededRandom
  readonly #machine: Machine
  #client: Promise<NodeClient> | null = null

  /** Starts a node that stops with the test. */
  static async start(t: Test, options: NodeOptions = {}): Promise<Node> {
    const node = new Node(options)
    t.teardown(() => node.stop())
    await node.start()
    return node
  }

  constructor({ settings = {}, seed = 1, capacityBytes, nodeId = 1 }: NodeOptions = {}) {
    this.settings = { 'group.initial.rebalance.delay.ms': 0, ...settings }
    this.nodeId = nodeId
    this.#random = new SeededRandom(seed)
    const [clock, random] = [this.clock, this.#random]
    this.#machine = new Machine({
      ...{ nodeId, dataDir, capacityBytes, clock, random, voters: [], settings: {} },
      net: new SimNet({ clock, random: random.fork('net') }),
      onEvent: (event) => this.events.push(event),
      isDiskInstant: true,
      keepsLeaks: true,
    })
    this.#machine.onDisk = (operation) => this.onDisk?.(operation)
    this.mount = this.disk.mount()
  }

  get disk(): SimDisk {
    return this.#machine.disk
  }

  async start(): Promise<RunningBroker> {
    this.mount = this.disk.mount()
    this.net = new MemoryNet()
    if (this.isPortTaken) this.net.listen = () => Promise.reject(new Faulted('net', 'listen'))
    const world = { disk: this.mount, net: this.net, random: this.#random }
    return await this.#machine.serve({ nodeId: this.nodeId, host: '127.0.0.1', set: this.settings, world })
  }

  async stop(): Promise<void> {
    this.#client = null
    await this.#machine.stop()
  }

  async restart(): Promise<void> {
    await this.stop()
    await this.start()
  }

  kill(): void {
    this.#machine.kill()
    this.#client = null
    this.mount = this.disk.mount()
  }

  /** Lets much time pass cheaply: the process stands still, and then each overdue timer fires once. */
  async stall(ms: number): Promise<void> {
    this.#machine.pause()
    await this.clock.advance(ms)
    this.#machine.resume()
    await this.clock.advance(10_000)
    this.#client = null
  }

  losePower(): void {
    this.kill()
    this.#machine.losePower()
    this.mount = this.disk.mount()
  }

  get broker(): RunningBroker {
    if (this.#machine.broker === null) throw new Error('the node does not run')
    return this.#machine.broker
  }

  /** Advances the clock until the promise settles. */
  async inTime<T>(answer: Promise<T>): Promise<T> {
    let isHere = false
    const settled = () => {
      isHere = true
    }
    answer.then(settled, settled)
    while (!isHere) await this.clock.advance(1)
    return await answer
  }

  /** The names of all events at `level` so far. */
  eventNames(level: BrokerEvent['level']): string[] {
    return this.events.filter((event) => event.level === level).map(({ event }) => event)
  }

  /** Opens another connection. */
  async connect(): Promise<NodeClient> {
    return new NodeClient(new Client(await this.net.connect({ host: '127.0.0.1', port })))
  }

  /** The default connection, which is opened again when it is closed. */
  get client(): Promise<NodeClient> {
    return this.#connected()
  }

  async #connected(): Promise<NodeClient> {
    this.#client ??= this.connect()
    if ((await this.#client).frames.isClosed) this.#client = this.connect()
    return await this.#client
  }

  async ask<A extends AnyApi>(api: A, request: RequestInput<A>, version = api.clientMax) {
    return await (await this.client).ask(api, request, version)
  }

  /** Resolves with the id of the topic, or with the name of the error. */
  async createTopic(name: string, partitions = 1, configs: Record<string, string> = {}): Promise<string> {
    return await (await this.client).createTopic(name, partitions, configs)
  }
  /** Resolves with the name of the error, 'NONE' for success. */
  async deleteTopic(name: string): Promise<string> {
    return await (await this.client).deleteTopic({ name, topicId: zeroUuid })
  }

  /** Sets configs of a topic or of a broker; '' stands for all brokers. */
  async alter(resource: { topic: string } | { broker: string }, configs: Record<string, string>) {
    const [resourceType, resourceName] = 'topic' in resource ? [2, resource.topic] : [4, resource.broker]
    const { responses } = await this.ask(IncrementalAlterConfigs, {
      resources: [
        {
          resourceType,
          resourceName,
          configs: Object.entries(configs).map(([name, value]) => ({ name, value, configOperation: 0 })),
        },
      ],
      validateOnly: false,
    })
    const [{ errorCode, errorMessage } = { errorCode: -1, errorMessage: '' }] = responses
    return { error: errorName(errorCode), message: errorMessage }
  }

  /** Resolves with the base offset, or with the name of the error. */
  async produce(
    topic: string,
    values: readonly string[],
    { partition = 0, acks = -1, timestamp = this.clock.now() } = {},
  ): Promise<number | string> {
    return await (await this.client).produce(topic, values, { partition, acks, timestamp })
  }

  /** Resolves with all values from `offset` on, or with the name of the error. */
  async consume(topic: string, { partition = 0, offset = 0 } = {}): Promise<string[] | string> {
    const values: string[] = []
    for (let next = offset; ;) {
      const row = await (await this.client).fetch(topic, { partition, offset: next })
      if (typeof row === 'string') return row
      values.push(...row.values)
      if (row.nextOffset >= row.highWatermark) return values
      next = row.nextOffset
    }
  }

  /** Resolves with the log start and end offsets, or with the name of the error. */
  async offsets(topic: string, partition = 0): Promise<[number, number] | string> {
    const found: number[] = []
    for (const timestamp of [-2, -1]) {
      const { topics } = await this.ask(ListOffsets, {
        replicaId: -1,
        isolationLevel: 0,
        topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp }] }],
      })
      const row = topics[0]?.partitions[0]
      if (row === undefined || row.errorCode !== 0) return errorName(row?.errorCode ?? -1)
      found.push(row.offset)
    }
    return [found[0] ?? -1, found[1] ?? -1]
  }

  /** @param names null for all topics */
  async metadata(names: readonly string[] | null, mayCreate = false): Promise<ResponseOf<typeof Metadata>> {
    return await (await this.client).metadata(names, mayCreate)
  }

  async topicNames(): Promise<string[]> {
    return (await this.metadata(null)).topics.map(({ name }) => name ?? '').sort()
  }

  /**
   * Commits an offset without being a member of the group. Resolves with the name of the error, 'NONE' for
   * success.
   */
  async commit(group: string, topic: string, offset: number, partition = 0): Promise<string> {
    const { coordinators } = await this.ask(FindCoordinator, { keyType: 0, coordinatorKeys: [group] })
    if (coordinators[0]?.errorCode !== 0) return errorName(coordinators[0]?.errorCode ?? -1)
    const { topics } = await this.ask(OffsetCommit, {
      groupId: group,
      memberId: '',
      groupInstanceId: null,
      topics: [
        {
          name: topic,
          partitions: [{ partitionIndex: partition, committedOffset: offset, committedMetadata: null }],
        },
      ],
    })
    return errorName(topics[0]?.partitions[0]?.errorCode ?? -1)
  }

  /** Resolves with the committed offset, -1 for none, or with the name of the error. */
  async committed(group: string, topic: string, partition = 0): Promise<number | string> {
    const { groups } = await this.ask(OffsetFetch, {
      groups: [{ groupId: group, memberId: null, topics: [{ name: topic, partitionIndexes: [partition] }] }],
      requireStable: false,
    })
    const [found] = groups
    if (found === undefined || found.errorCode !== 0) return errorName(found?.errorCode ?? -1)
    return found.topics[0]?.partitions[0]?.committedOffset ?? -1
  }

  /** The files in the data directory whose relative path matches. */
  files(pattern: RegExp): string[] {
    const below = (path: string): string[] =>
      this.mount.list(path).flatMap((name) => {
        const at = `${path}/${name}`
        return this.mount.stat(at)?.isFolder ? below(at) : [at.slice(dataDir.length + 1)]
      })
    return below(dataDir).filter((path) => pattern.test(path))
  }

  directoryOf(topicId: string, index = 0): string {
    return `${dataDir}/partitions/${topicId}-${index}`
  }
}

/** One connection to a node, on which several requests may be under way. */
export class NodeClient {
  readonly frames: Client
  #last: Promise<unknown> = Promise.resolve()

  constructor(frames: Client) {
    this.frames = frames
  }

  /** @throws when the connection closes before the answer */
  async ask<A extends AnyApi>(
    api: A,
    request: RequestInput<A>,
    version = api.clientMax,
  ): Promise<ResponseOf<A>> {
    this.frames.ask(api, version, request)
    const answer = this.#last.then(() => this.frames.answer(api, version))
    this.#last = answer
    const answered = await answer
    if (answered === null) throw new Error(`the connection closed before ${api.name} was answered`)
    return answered.response
  }

  async createTopic(name: string, partitions = 1, configs: Record<string, string> = {}): Promise<string> {
    const { topics } = await this.ask(CreateTopics, {
      topics: [
        {
          name,
          numPartitions: partitions,
          replicationFactor: 1,
          assignments: [],
          configs: Object.entries(configs).map(([name, value]) => ({ name, value })),
        },
      ],
      timeoutMs: 1000,
    })
    const [created] = topics
    if (created === undefined) throw new Error('CreateTopics answers for the topic')
    return created.errorCode === 0 ? created.topicId : errorName(created.errorCode)
  }

  async deleteTopic(topic: { name: string | null; topicId: string }): Promise<string> {
    const { responses } = await this.ask(DeleteTopics, { topics: [topic], topicNames: [], timeoutMs: 1000 })
    return errorName(responses[0]?.errorCode ?? -1)
  }

  async metadata(names: readonly string[] | null, mayCreate = false): Promise<ResponseOf<typeof Metadata>> {
    return await this.ask(Metadata, {
      topics: names?.map((name) => ({ name, topicId: zeroUuid })) ?? null,
      allowAutoTopicCreation: mayCreate,
      includeTopicAuthorizedOperations: false,
    })
  }

  async produce(
    topic: string,
    values: readonly string[],
    { partition = 0, acks = -1, timestamp = 1_700_000_000_000 } = {},
  ): Promise<number | string> {
    const records = [batchOf(values, { timestamp })]
    const { responses } = await this.ask(Produce, {
      acks,
      timeoutMs: 30_000,
      topicData: [{ name: topic, partitionData: [{ index: partition, records }] }],
    })
    const row = responses[0]?.partitionResponses[0]
    if (row === undefined) throw new Error('Produce answers for the partition')
    return row.errorCode === 0 ? row.baseOffset : errorName(row.errorCode)
  }

  async fetch(
    topic: string,
    { partition = 0, offset = 0, maxWaitMs = 0 } = {},
  ): Promise<{ values: string[]; nextOffset: number; highWatermark: number } | string> {
    const { responses } = await this.ask(
      Fetch,
      {
        maxWaitMs,
        minBytes: 1,
        sessionId: 0,
        sessionEpoch: -1,
        topics: [{ topic, partitions: [{ partition, fetchOffset: offset, partitionMaxBytes: 1_048_576 }] }],
        forgottenTopicsData: [],
      } as RequestInput<typeof Fetch>,
      12,
    )
    const row = responses[0]?.partitions[0]
    if (row === undefined) throw new Error('Fetch answers for the partition')
    if (row.errorCode !== 0) return errorName(row.errorCode)
    const values: string[] = []
    let nextOffset = offset
    for (const run of row.records) {
      for (const at of batchPositions(run)) {
        for (const record of readRecords(run, at, { maxExpandedBytes: 1 << 20 })) {
          if (record.offset < offset) continue
          values.push(record.value?.toString() ?? '')
          nextOffset = record.offset + 1
        }
      }
    }
    return { values, nextOffset, highWatermark: row.highWatermark }
  }
}
