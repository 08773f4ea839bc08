/**
 * A member of a share group that behaves like one of Kafka's consumers. It sends none of lograft's tagged fields, so it
 * gets Kafka's ordinary locks and only some of the partitions. It runs one job at a time, and never renews a lock.
 *
 * - `java` fetches whole batches from all leaders at once. While it works on one response, the others wait in a buffer.
 * - `librdkafka` fetches from one leader at a time, in turn, and waits at each one that has no records.
 */
import { RejectRecord } from '../../../client/client.ts'
import { errorName } from '../../../src/base/error-codes.ts'
import {
  acknowledgeType,
  ShareAcknowledge,
  shareSessionEpoch,
} from '../../../src/protocol/apis/share-acknowledge.ts'
import { ShareFetch, shareAcquireMode } from '../../../src/protocol/apis/share-fetch.ts'
import { ShareGroupHeartbeat } from '../../../src/protocol/apis/share-group-heartbeat.ts'
import type { ResponseOf } from '../../../src/protocol/notation.ts'
import { readRecords } from '../../../src/records/records.ts'
import { batchPositions } from '../../../src/records/scan.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, sleep } from '../context.ts'
import type { ClientProcess } from '../groups/client-process.ts'
import { offsetsOf } from '../groups/deliveries.ts'
import { heartbeatMs } from '../groups/plans.ts'
import type { KafkaLibrary } from './plan.ts'

export interface JobRecord {
  readonly partition: number
  readonly offset: number
  readonly value: Buffer | null
  /** How many records the worker has got together with this one. Only Kafka's consumers tell. */
  readonly responseRecords?: number
}

export interface KafkaMemberOptions {
  readonly library: KafkaLibrary
  readonly groupId: string
  readonly topic: string
  readonly pollRecords: number
  /**
   * The handler accepts the job by returning, and rejects it by throwing `RejectRecord`. Any
   * other error releases the job.
   */
  handle(job: JobRecord): Promise<void>
}

interface Place {
  readonly topicId: string
  readonly partition: number
}

interface Acquired extends Place {
  readonly offset: number
  /** undefined for an offset without a record. */
  readonly value: Buffer | null | undefined
}

/**
 * A share session with one broker. After an error the session is replaced, and its unsent acknowledgements are lost.
 */
interface Session {
  readonly nodeId: number
  epoch: number
  isBusy: boolean
  partitions: readonly Place[]
  readonly pending: (Acquired & { readonly type: number })[]
}

type FetchedRow = ResponseOf<typeof ShareFetch>['responses'][number]['partitions'][number]

/** The default fetch wait of both the Java client and librdkafka. */
const fetchWaitMs = 500
const requestTimeoutMs = 2000
const backoffMs = 50

const isSamePlace = (a: Place, b: Place): boolean => a.topicId === b.topicId && a.partition === b.partition

export class KafkaMember {
  readonly #process: ClientProcess
  readonly #options: KafkaMemberOptions
  readonly #recorder: Context['recorder']
  /** A separate client for heartbeats and metadata, because a connection carries only one request at a time. */
  readonly #control: ClusterClient
  readonly #leaders: ClusterClient
  readonly #sessions = new Map<number, Session>()
  readonly #buffer: { readonly session: Session; readonly records: readonly Acquired[] }[] = []
  #byLeader = new Map<number, Place[]>()
  #isClosing = false
  #turn = 0
  #wake = (): void => {}

  constructor(context: Context, process: ClientProcess, options: KafkaMemberOptions) {
    this.#process = process
    this.#options = options
    this.#recorder = context.recorder
    const own = { ...context, clock: process.clock, netOf: () => process.net }
    this.#control = new ClusterClient(own, `${process.name} control`, requestTimeoutMs)
    this.#leaders = new ClusterClient(own, `${process.name} leaders`, requestTimeoutMs)
  }

  /** Runs jobs until the process ends. On a graceful stop, the member closes its sessions and leaves the group. */
  start(): void {
    const ended = Promise.all([this.#takePart(), this.#work()])
    this.#process.onStop = async () => {
      this.#isClosing = true
      this.#wake()
      await ended
    }
  }

  get #identity() {
    return { groupId: this.#options.groupId, memberId: this.#process.name }
  }

  /** Sends heartbeats, and looks up the leaders of the assigned partitions. */
  async #takePart(): Promise<void> {
    const { groupId, topic } = this.#options
    let memberEpoch = 0
    let assigned: Place[] = []
    const heartbeat = async (epoch: number) => {
      const coordinator = await this.#control.coordinator(groupId)
      const request = { ...this.#identity, memberEpoch: epoch, subscribedTopicNames: [topic] }
      return (await coordinator?.ask(ShareGroupHeartbeat, request)) ?? null
    }
    while (!this.#isClosing) {
      const response = await heartbeat(memberEpoch)
      const error = response === null ? 'NETWORK_EXCEPTION' : errorName(response.errorCode)
      if (response?.errorCode === 0) {
        memberEpoch = response.memberEpoch
        assigned = (response.assignment?.topicPartitions ?? []).flatMap(({ topicId, partitions }) =>
          partitions.map((partition) => ({ topicId, partition })),
        )
      } else if (/^(UNKNOWN_MEMBER_ID|FENCED_MEMBER_EPOCH|GROUP_ID_NOT_FOUND)$/.test(error))
        [memberEpoch, assigned] = [0, []]
      else this.#control.forget(groupId)
      const leaders = new Map<Place, number | undefined>()
      for (const place of assigned)
        leaders.set(place, (await this.#control.leader({ topic, partition: place.partition }))?.nodeId)
      this.#byLeader = Map.groupBy(assigned, (place) => leaders.get(place) ?? -1)
      this.#byLeader.delete(-1)
      this.#wake()
      await sleep(this.#process, heartbeatMs)
    }
    await heartbeat(-1)
  }

  async #work(): Promise<void> {
    while (!this.#isClosing) {
      this.#sendRequests()
      const fetched = this.#buffer.shift()
      if (fetched === undefined) {
        await new Promise<void>((resolve) => {
          this.#wake = resolve
        })
        continue
      }
      const types: number[] = []
      for (const record of fetched.records) types.push(await this.#run(record, fetched.records.length))
      // The Java client and librdkafka acknowledge the records of a poll when the next poll begins.
      fetched.session.pending.push(...fetched.records.map((one, at) => ({ ...one, type: types[at] ?? 0 })))
    }
    const open = [...this.#sessions.values()].filter(({ epoch, isBusy }) => epoch > 0 && !isBusy)
    await Promise.all(open.map((session) => this.#acknowledge(session, shareSessionEpoch.close)))
  }

  async #run({ partition, offset, value }: Acquired, responseRecords: number): Promise<number> {
    if (value === undefined) return acknowledgeType.gap
    this.#recorder.count(`job run like ${this.#options.library}`)
    try {
      await this.#options.handle({ partition, offset, value, responseRecords })
      return acknowledgeType.accept
    } catch (error) {
      return error instanceof RejectRecord ? acknowledgeType.reject : acknowledgeType.release
    }
  }

  #sendRequests(): void {
    for (const nodeId of this.#byLeader.keys()) {
      if (!this.#sessions.has(nodeId))
        this.#sessions.set(nodeId, { nodeId, epoch: 0, isBusy: false, partitions: [], pending: [] })
    }
    const sessions = [...this.#sessions.values()]
    const leading = sessions.filter(({ nodeId }) => this.#byLeader.has(nodeId))
    let fetching = this.#buffer.length > 0 ? [] : leading
    if (this.#options.library === 'librdkafka' && fetching.length > 0)
      fetching = sessions.some(({ isBusy }) => isBusy)
        ? []
        : leading.slice(this.#turn++ % leading.length).slice(0, 1)
    for (const session of sessions.filter(({ isBusy }) => !isBusy)) {
      if (fetching.includes(session)) void this.#exchange(session, this.#fetch(session))
      else if (session.pending.length > 0)
        void this.#exchange(session, this.#acknowledge(session, session.epoch++))
    }
  }

  /**
   * Marks the session as busy until `request` ends.
   * @param request resolves with whether the session is still usable
   */
  async #exchange(session: Session, request: Promise<boolean>): Promise<void> {
    session.isBusy = true
    if (!(await request)) {
      for (const { partition } of session.partitions)
        this.#control.forget({ topic: this.#options.topic, partition })
      await sleep(this.#process, backoffMs)
      this.#sessions.delete(session.nodeId)
    }
    session.isBusy = false
    this.#wake()
  }

  async #acknowledge(session: Session, epoch: number): Promise<boolean> {
    const request = {
      ...this.#identity,
      shareSessionEpoch: epoch,
      isRenewAck: false,
      topics: topicsOf(session, []),
    }
    return (await this.#leaders.at(session.nodeId).ask(ShareAcknowledge, request))?.errorCode === 0
  }

  async #fetch(session: Session): Promise<boolean> {
    const { library, topic, pollRecords } = this.#options
    const partitions = this.#byLeader.get(session.nodeId) ?? []
    const forgotten = [...session.partitions, ...session.pending].filter(
      (place) => !partitions.some((one) => isSamePlace(one, place)),
    )
    session.partitions = partitions
    const response = await this.#leaders.at(session.nodeId).ask(ShareFetch, {
      ...this.#identity,
      shareSessionEpoch: session.epoch++,
      ...{ maxWaitMs: fetchWaitMs, minBytes: 1, maxRecords: pollRecords, batchSize: pollRecords },
      shareAcquireMode: library === 'java' ? shareAcquireMode.batchOptimized : shareAcquireMode.recordLimit,
      isRenewAck: false,
      topics: topicsOf(session, partitions),
      forgottenTopicsData: forgotten.map(({ topicId, partition }) => ({ topicId, partitions: [partition] })),
    })
    if (response?.errorCode !== 0) return false
    const rows = response.responses.flatMap(({ topicId, partitions }) =>
      partitions.map((row) => ({ topicId, row })),
    )
    const records = rows.flatMap(({ topicId, row }) => acquiredIn(topicId, row))
    if (records.length > 0) this.#buffer.push({ session, records })
    const failed = rows.filter(({ row }) => row.errorCode !== 0)
    for (const { row } of failed) this.#control.forget({ topic, partition: row.partitionIndex })
    if (failed.length > 0) await sleep(this.#process, backoffMs)
    return true
  }
}

/** Builds the `topics` of a request from these partitions, and moves the session's pending acknowledgements into it. */
function topicsOf(session: Session, partitions: readonly Place[]) {
  const pending = session.pending.splice(0).sort((a, b) => a.offset - b.offset)
  // A record whose lock has expired may have been fetched again before its first acknowledgement was sent.
  const distinct = [
    ...new Map(pending.map((one) => [`${one.topicId} ${one.partition} ${one.offset}`, one])).values(),
  ]
  return [...Map.groupBy<string, Place>([...partitions, ...distinct], ({ topicId }) => topicId)].map(
    ([topicId, places]) => ({
      topicId,
      partitions: [...new Set(places.map(({ partition }) => partition))].map((partition) => ({
        partitionIndex: partition,
        acknowledgementBatches: distinct
          .filter((one) => isSamePlace(one, { topicId, partition }))
          .map(({ offset, type }) => ({ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [type] })),
      })),
    }),
  )
}

function acquiredIn(
  topicId: string,
  { partitionIndex: partition, records, acquiredRecords }: FetchedRow,
): Acquired[] {
  const values = new Map<number, Buffer | null>()
  for (const run of records ?? []) {
    for (const at of batchPositions(run))
      for (const { offset, value } of readRecords(run, at, { maxExpandedBytes: 1 << 20 }))
        values.set(offset, value)
  }
  return acquiredRecords.flatMap((range) =>
    Array.from(offsetsOf(range), (offset) => ({ topicId, partition, offset, value: values.get(offset) })),
  )
}
