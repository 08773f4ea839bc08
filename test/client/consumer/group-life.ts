/**
 * A seeded model test of a group's life: its members come, go, crash and are evicted, it pauses for weeks while retention
 * deletes records, it gains topics, these gain partitions or are created again, transactions are aborted, and a standby
 * replaces the cluster. The model knows every record, and reports:
 *
 *     missed      a record that the group must read is neither delivered nor deleted
 *     aborted     a record of an aborted transaction is delivered
 *     repeated    a record is delivered although the group had committed it before a pause
 *     replayed    a group that starts at the end gets an older record, although nothing disturbed its start in that topic
 *     lost        a promoted standby lacks a record from before the start of its copy
 *     failed      a member's loop has thrown
 */
import type { Client, ConsumerOptions, ConsumerRecord, Producer } from '../../../client/client.ts'
import type { Instance } from '../../../src/testkit/simulate/testing.ts'
import { type Stage, simulated } from '../simulated.ts'
import { Sites } from '../sites.ts'

export type GroupProtocol = 'classic' | 'consumer'

/** A way to read the topics. */
export interface Variant {
  /** A named topic's records from before the group's start in it are not to be read, nor those of a pattern's first match. */
  readonly startsAtEnd?: boolean
  /** The members subscribe to a pattern that matches every topic, instead of naming them. */
  readonly usesPattern?: boolean
  /** Reads until the client is closed, and passes each record to `model.delivered`. */
  read(
    client: Client,
    options: Pick<ConsumerOptions, 'topics' | 'topicPattern' | 'groupId' | 'groupProtocol'>,
    model: Model,
  ): Promise<void>
}

interface ModelRecord {
  readonly offset: number
  readonly value: string
  /** False for a record from before the group has started at the end of its topic. */
  isDue: boolean
  isDelivered: boolean
}

interface ModelPartition {
  readonly topic: string
  readonly partition: number
  /** The committed records, including those that have been deleted. */
  records: ModelRecord[]
  logStart: number
  /** The group's offset when it last paused. */
  committed: number
}

const [firstTopic, groupId] = ['jobs', 'life']
const settings = { 'group.initial.rebalance.delay.ms': 3_000, 'auto.create.topics.enable': false }
const membersMax = 3
const partitionsMax = 12
/** A life takes every kind of step once, and this many of any kind. */
const extraSteps = 5
/** A leader may take `metadataMaxAgeMs` to notice a partition, and a coordinator a session to miss a member. */
const catchUpMs = 420_000

const below = (bound: number): number => Math.floor(Math.random() * bound)
const oneOf = <T>(items: readonly T[]): T => items[below(items.length)] as T

export class Model {
  readonly violations = new Set<string>()
  partitions: ModelPartition[] = []
  /** The topics in which the group has yet to start at the end. */
  readonly unstarted = new Set<string>()
  /** The topics in which a crash or a failover has lost where the group starts. */
  readonly startsInDoubt = new Set<string>()
  /** A record can be delivered before its producer has the acknowledgement. */
  readonly #early = new Set<string>()
  /** The values in deleted topics, which a member may have fetched already. */
  readonly #gone = new Set<string>()

  get topics(): string[] {
    return [...new Set(this.partitions.map(({ topic }) => topic))]
  }

  partitionsOf(topic: string): ModelPartition[] {
    return this.partitions.filter((one) => one.topic === topic)
  }

  grow(topic: string, count: number): void {
    for (let partition = this.partitionsOf(topic).length; partition < count; partition++)
      this.partitions.push({ topic, partition, records: [], logStart: 0, committed: 0 })
  }

  delete(topic: string): void {
    for (const { records } of this.partitionsOf(topic)) for (const { value } of records) this.#gone.add(value)
    this.partitions = this.partitions.filter((one) => one.topic !== topic)
  }

  stored({ topic, records }: ModelPartition, offset: number, value: string): void {
    records.push({ offset, value, isDue: !this.unstarted.has(topic), isDelivered: this.#early.delete(value) })
  }

  delivered({ topic, partition, offset, value }: ConsumerRecord): void {
    const place = this.partitionsOf(topic)[partition]
    if (place === undefined || this.#gone.has(String(value))) return
    const record = place.records.find((one) => one.offset === offset)
    if (String(value).startsWith('aborted')) this.report('aborted', place, offset)
    if (offset < place.committed) this.report('repeated', place, offset)
    if (record?.isDue === false && !this.startsInDoubt.has(topic)) this.report('replayed', place, offset)
    const [missed] = this.unread(place)
    if (missed !== undefined && missed.offset < offset) this.report('missed', place, missed.offset)
    if (record === undefined) this.#early.add(String(value))
    else record.isDelivered = true
  }

  report(kind: string, { topic, partition }: ModelPartition, offset: number): void {
    this.violations.add(`${kind}: ${topic}/${partition}/${offset}`)
  }

  /** The retained records that the group still has to read. */
  unread({ records, logStart }: ModelPartition): ModelRecord[] {
    return records.filter(({ offset, isDue, isDelivered }) => isDue && !isDelivered && offset >= logStart)
  }
}

class Life {
  readonly model = new Model()
  /** The kinds of events that have occurred. */
  readonly events = new Set<string>()
  readonly #stage: Stage
  readonly #sites: Sites
  readonly #variant: Variant
  readonly #groupProtocol: GroupProtocol
  readonly #members: Instance<Client>[] = []
  #producer: Producer
  #names = 0

  constructor(stage: Stage, variant: Variant, groupProtocol: GroupProtocol) {
    this.#stage = stage
    this.#sites = new Sites(stage, { settings })
    this.#variant = variant
    this.#groupProtocol = groupProtocol
    this.#producer = stage.client.producer()
    this.model.grow(firstTopic, 3)
    if (variant.startsAtEnd === true) this.model.unstarted.add(firstTopic)
  }

  get #admin() {
    return this.#sites.client.admin()
  }

  async run(): Promise<void> {
    await this.#produce()
    await this.#startFirst()
    const steps = [
      ...this.#briefSteps,
      () => this.#addAwaitedTopic(),
      () => this.#recreateTopic(),
      () => this.#pause(),
      () => this.#catchUp(),
      () => this.#failOver(),
    ]
    const left = [...steps, ...Array.from({ length: extraSteps }, () => oneOf(steps))]
    while (left.length > 0 && this.model.violations.size === 0)
      await this.#take(left.splice(below(left.length), 1))
    await this.#catchUp()
  }

  /** These are also taken while a standby follows, whose polling would make the others slow to simulate. */
  readonly #briefSteps = [
    () => this.#abort(),
    () => this.#addPartition(),
    () => this.#addTopic(),
    () => this.#scaleUp(1 + below(2)),
    () => this.#stop('closed'),
    () => this.#stop('crashed'),
    () => this.#evict(),
  ]

  async #take(steps: readonly (() => Promise<void>)[]): Promise<void> {
    for (const step of steps) {
      await step()
      await this.#produce()
      await this.#stage.sleep(1 + below(below(2) === 0 ? 50 : 8_000))
    }
  }

  /** Members start at once. In every other life, the first of them cannot commit, and crashes when another has. */
  async #startFirst(): Promise<void> {
    const { cluster, seed, sleep } = this.#stage
    const crashes = this.#variant.startsAtEnd === true && seed % 2 === 0
    const match = { api: 'OffsetCommit', clientId: `member-${this.#names}` } as const
    const fault = crashes
      ? cluster.faults.failRequests({ ...match, error: 'COORDINATOR_LOAD_IN_PROGRESS' })
      : null
    // With the consumer protocol, the first member may own all partitions, and keeps them until it has committed.
    setTimeout(() => fault?.undo(), 30_000)
    await this.#scaleUp(2 + below(2))
    await this.#untilCommitted(firstTopic, 1)
    this.model.unstarted.clear()
    await this.#produce()
    if (fault === null) {
      await sleep('15s')
      return
    }
    this.model.startsInDoubt.add(firstTopic)
    for (const member of this.#members.splice(0)) member.crash()
  }

  /** A group that starts at the end commits where it starts, and that commit tells the model which records are due. */
  async #untilCommitted(topic: string, count = this.model.partitionsOf(topic).length): Promise<void> {
    if (this.#variant.startsAtEnd !== true) return
    for (let ms = 0, pauseMs = 100; ms < catchUpMs; ms += pauseMs, pauseMs = Math.max(100, ms / 10)) {
      const offsets = await this.#admin.committedOffsets(groupId)
      if (offsets.filter((one) => one.topic === topic).length >= count) return
      await this.#stage.sleep(Math.ceil(pauseMs))
    }
    this.model.violations.add(`missed: the start in ${topic} is not committed`)
  }

  /** Some partitions get nothing, so that a group may have delivered no record from them. */
  async #produce(): Promise<void> {
    for (const place of this.model.partitions) {
      if (below(3) === 0) continue
      const { topic, partition } = place
      const values = Array.from({ length: 1 + below(3) }, () => `${this.#names++}`)
      const sent = await this.#producer.sendAll(values.map((value) => ({ topic, partition, value })))
      for (const [i, { offset }] of sent.entries()) this.model.stored(place, offset, values[i] ?? '')
    }
  }

  async #abort(): Promise<void> {
    this.events.add('aborted')
    await using producer = this.#sites.client.producer({ transactionalId: 'bank' })
    const transaction = producer.transaction()
    for (const { topic, partition } of this.model.partitions)
      await transaction.send({ topic, partition, value: 'aborted' })
    await this.#produce()
    await this.#stage.sleep(1 + below(2_000))
    await transaction.abort()
  }

  async #addPartition(): Promise<void> {
    if (this.model.partitions.length >= partitionsMax) return
    const topic = oneOf(this.model.topics)
    const count = this.model.partitionsOf(topic).length + 1
    this.events.add(this.#members.length === 0 ? 'grown while stopped' : 'grown')
    this.model.grow(topic, count)
    await this.#admin.createPartitions(topic, count)
  }

  async #createTopic(name: string): Promise<void> {
    this.model.grow(name, 2)
    await this.#admin.createTopics([{ name, partitions: 2 }])
    await this.#producer.refreshTopic(name)
    await this.#produce()
  }

  /** A new topic has records before the group subscribes to it. Members with both subscriptions overlap. */
  async #addTopic(): Promise<void> {
    const { startsAtEnd = false, usesPattern = false } = this.#variant
    if (this.model.partitions.length >= partitionsMax) return
    const topic = `${firstTopic}-${this.#names++}`
    this.events.add(usesPattern ? 'matched' : 'subscribed')
    if (startsAtEnd && !usesPattern) this.model.unstarted.add(topic)
    await this.#createTopic(topic)
    if (usesPattern) return
    if (this.#members.length === membersMax) await this.#stop('closed')
    const outdated = [...this.#members]
    await this.#scaleUp(1 + below(2))
    await this.#untilCommitted(topic, 1)
    this.model.unstarted.clear()
    await this.#produce()
    await this.#untilCommitted(topic)
    for (const member of outdated) await this.#stop('closed', member)
  }

  /** The members name a topic before it exists, so all its records are due. */
  async #addAwaitedTopic(): Promise<void> {
    if (this.#variant.usesPattern === true || this.model.partitions.length >= partitionsMax) return
    const topic = `${firstTopic}-${this.#names++}`
    this.events.add('awaited')
    while (this.#members.length > 0) await this.#stop('closed')
    this.model.grow(topic, 2)
    await this.#scaleUp(1 + below(2))
    await this.#stage.sleep('10s')
    await this.#createTopic(topic)
    await this.#untilCommitted(topic)
  }

  /** All records of the new topic are due, whenever the members notice it. */
  async #recreateTopic(): Promise<void> {
    const topic = oneOf(this.model.topics)
    this.events.add(this.#members.length === 0 ? 'recreated while stopped' : 'recreated')
    this.model.delete(topic)
    await this.#admin.deleteTopics([topic])
    await this.#createTopic(topic)
  }

  async #scaleUp(count: number): Promise<void> {
    const options = {
      ...(this.#variant.usesPattern === true ? { topicPattern: /^jobs/ } : { topics: this.model.topics }),
      groupId,
      ...(this.#groupProtocol === 'consumer' && { groupProtocol: this.#groupProtocol }),
    }
    const starting = Array.from({ length: Math.min(count, membersMax - this.#members.length) }, () => {
      const name = `member-${this.#names++}`
      return this.#stage.start(name, () => {
        const client = this.#sites.connect(name)
        this.#variant
          .read(client, options, this.model)
          .catch((error: unknown) => this.model.violations.add(`failed: ${error}`))
        return client
      })
    })
    this.#members.push(...(await Promise.all(starting)))
  }

  async #stop(how: 'closed' | 'crashed', member = oneOf(this.#members)): Promise<void> {
    if (this.#members.length === 0) return
    this.#members.splice(this.#members.indexOf(member), 1)
    this.events.add(how)
    if (how === 'closed') await member.call((client) => client.close())
    member.crash()
  }

  async #evict(): Promise<void> {
    if (this.#members.length === 0) return
    const fault = this.#sites.cluster.faults.forceRebalance({ group: groupId, evict: true })
    await this.#stage.sleep('3s')
    if (fault.fired > 0) this.events.add('evicted')
    fault.undo()
  }

  async #pause(): Promise<void> {
    const { model } = this
    while (this.#members.length > 0) await this.#stop(below(3) === 0 ? 'crashed' : 'closed')
    // The sessions of crashed members end meanwhile.
    await this.#stage.sleep('1m')
    for (const { topic, partition, offset } of await this.#admin.committedOffsets(groupId))
      Object.assign(model.partitionsOf(topic)[partition] ?? {}, { committed: offset })
    for (let left = 1 + below(3); left > 0; left--) {
      if (below(2) === 0) await this.#addPartition()
      if (below(4) === 0) await this.#recreateTopic()
      await this.#produce()
      await this.#sites.advance(`${2 + below(12)}d`)
    }
    await this.#readLogStarts()
    await this.#produce()
    await this.#scaleUp(1 + below(membersMax))
  }

  async #readLogStarts(): Promise<void> {
    const { model } = this
    const positions = model.partitions.map(({ topic, partition }) => ({
      topic,
      partition,
      at: 'beginning' as const,
    }))
    for (const { topic, partition, offset } of await this.#admin.listOffsets(positions)) {
      const place = model.partitionsOf(topic)[partition] as ModelPartition
      if (model.unread(place).some((record) => record.offset < offset)) this.events.add('overtaken')
      place.logStart = offset
    }
  }

  /** The standby lacks the newest records, partitions and topics, and the group continues with what it has. */
  async #failOver(): Promise<void> {
    const { model } = this
    const earlier = new Set(model.partitions.flatMap(({ records }) => records))
    const started = await this.#startedTopics()
    await this.#sites.startStandby()
    await this.#take([oneOf(this.#briefSteps)])
    if (below(2) === 0) this.#sites.stallCopy()
    await this.#take([oneOf(this.#briefSteps)])
    for (const member of this.#members.splice(0)) member.crash()
    const ends = await this.#sites.failOver()
    this.events.add('promoted')
    this.#producer = this.#sites.client.producer()
    model.partitions = model.partitions.filter((place) => {
      const end = ends.find(({ topic, partition }) => topic === place.topic && partition === place.partition)
      const [lost] = place.records.filter(({ offset }) => offset >= (end?.offset ?? 0))
      if (lost !== undefined && earlier.has(lost)) model.report('lost', place, lost.offset)
      if (lost !== undefined) this.events.add('promoted while behind')
      place.records = place.records.filter(({ offset }) => offset < (lost?.offset ?? Infinity))
      return end !== undefined
    })
    await this.#restartAfterPromotion(started)
  }

  async #startedTopics(): Promise<Set<string>> {
    return new Set((await this.#admin.committedOffsets(groupId)).map(({ topic }) => topic))
  }

  /**
   * A standby knows only the copied offsets. So a start that was not committed before the copy began may be a first start
   * again, or be copied in part.
   */
  async #restartAfterPromotion(started: ReadonlySet<string>): Promise<void> {
    const { model } = this
    const { startsAtEnd = false, usesPattern = false } = this.#variant
    const copied = await this.#startedTopics()
    const isIn = (topics: ReadonlySet<string>, topic: string) =>
      usesPattern ? topics.size > 0 : topics.has(topic)
    const doubtful = model.topics.filter((topic) => startsAtEnd && !isIn(started, topic))
    for (const topic of doubtful) {
      model.startsInDoubt.add(topic)
      if (isIn(copied, topic)) continue
      for (const { records } of model.partitionsOf(topic)) for (const record of records) record.isDue = false
    }
    await this.#scaleUp(1 + below(2))
    for (const topic of doubtful) await this.#untilCommitted(topic)
  }

  async #catchUp(): Promise<void> {
    const { model } = this
    if (this.#members.length === 0) await this.#scaleUp(1)
    const isBehind = () => model.partitions.some((place) => model.unread(place).length > 0)
    for (let ms = 0; ms < catchUpMs && isBehind(); ms += 1_000) {
      if (model.violations.size > 0) return
      await this.#stage.sleep('1s')
    }
    for (const place of model.partitions)
      for (const { offset } of model.unread(place)) model.report('missed', place, offset)
  }
}

export async function runLife(variant: Variant, groupProtocol: GroupProtocol, seed: number) {
  const topics = [{ name: firstTopic, partitions: 3 }]
  const { value } = await simulated(
    { seed, topics, settings, timeLimit: '3h', summary: false },
    async (stage) => {
      const life = new Life(stage, variant, groupProtocol)
      await life.run()
      return { violations: [...life.model.violations], events: life.events }
    },
  )
  return value
}
