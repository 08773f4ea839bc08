/**
 * A seeded model test of a group's life: its members come, go, crash and are evicted, it pauses for weeks while retention
 * deletes records, its topic gains partitions, and transactions are aborted. The model knows every record, and reports:
 *
 *     missed      a record that the group must read is neither delivered nor deleted
 *     aborted     a record of an aborted transaction is delivered
 *     repeated    a record is delivered although the group had committed it before a pause
 *     replayed    a group that starts at the end gets an older record, although nothing disturbed its first start
 *     failed      a member's loop has thrown
 */
import type { Client, ConsumerOptions, ConsumerRecord } from '../../../client/client.ts'
import type { Instance } from '../../../src/testkit/simulate/testing.ts'
import { type Stage, simulated } from '../simulated.ts'

export type GroupProtocol = 'classic' | 'consumer'

/** A way to read the topic. */
export interface Variant {
  readonly topicConfigs?: Readonly<Record<string, string>>
  /** The records from before the group's first start are not to be read. */
  readonly startsAtEnd?: boolean
  /** Reads until the client is closed, and passes each record to `model.delivered`. */
  read(
    client: Client,
    options: Pick<ConsumerOptions, 'topics' | 'groupId' | 'groupProtocol'>,
    model: Model,
  ): Promise<void>
}

export interface ModelRecord {
  readonly offset: number
  readonly value: string
  /** False for a record from before the first start of a group that starts at the end. */
  readonly isDue: boolean
  isDelivered: boolean
}

interface ModelPartition {
  /** The committed records, including those that have been deleted. */
  readonly records: ModelRecord[]
  logStart: number
  /** The group's offset when it last paused. */
  committed: number
}

const [topic, groupId] = ['jobs', 'life']
const membersMax = 3
const partitionsMax = 8
const steps = 16
/** A leader may take `metadataMaxAgeMs` to notice a partition, and a coordinator a session to miss a member. */
const catchUpMs = 420_000

const below = (bound: number): number => Math.floor(Math.random() * bound)

export class Model {
  readonly violations = new Set<string>()
  readonly partitions: ModelPartition[] = []
  /** A member has crashed before it could commit where it starts. */
  isStartInDoubt = false
  /** A record can be delivered before its producer has the acknowledgement. */
  readonly #early = new Set<string>()

  grow(count: number): void {
    while (this.partitions.length < count) this.partitions.push({ records: [], logStart: 0, committed: 0 })
  }

  stored(partition: number, record: Omit<ModelRecord, 'isDelivered'>): void {
    this.partitions[partition]?.records.push({ ...record, isDelivered: this.#early.delete(record.value) })
  }

  delivered({ partition, offset, value }: Pick<ConsumerRecord, 'partition' | 'offset' | 'value'>): void {
    const { records = [], committed = 0 } = this.partitions[partition] ?? {}
    const record = records.find((one) => one.offset === offset)
    const place = `${partition}/${offset}`
    if (String(value).startsWith('aborted')) this.violations.add(`aborted: ${place}`)
    if (offset < committed) this.violations.add(`repeated: ${place}`)
    if (record?.isDue === false && !this.isStartInDoubt) this.violations.add(`replayed: ${place}`)
    const [missed] = this.unread(partition)
    if (missed !== undefined && missed.offset < offset)
      this.violations.add(`missed: ${partition}/${missed.offset}`)
    if (record === undefined) this.#early.add(String(value))
    else record.isDelivered = true
  }

  /** The retained records that the group still has to read. */
  unread(partition: number): ModelRecord[] {
    const { records = [], logStart = 0 } = this.partitions[partition] ?? {}
    return records.filter(({ offset, isDue, isDelivered }) => isDue && !isDelivered && offset >= logStart)
  }
}

class Life {
  readonly model = new Model()
  /** The kinds of events that have occurred. */
  readonly events = new Set<string>()
  readonly #stage: Stage
  readonly #variant: Variant
  readonly #groupProtocol: GroupProtocol
  readonly #producer
  readonly #transactional
  readonly #members: Instance<Client>[] = []
  #names = 0
  #isDue: boolean

  constructor(stage: Stage, variant: Variant, groupProtocol: GroupProtocol) {
    this.#stage = stage
    this.#variant = variant
    this.#groupProtocol = groupProtocol
    this.#producer = stage.client.producer()
    this.#transactional = stage.client.producer({ transactionalId: 'bank' })
    this.#isDue = variant.startsAtEnd !== true
    this.model.grow(3)
  }

  async run(): Promise<void> {
    await this.#produce()
    await this.#startFirst()
    const actions = [
      () => this.#abort(),
      () => this.#addPartition(),
      () => this.#scaleUp(1 + below(2)),
      () => this.#stop('closed'),
      () => this.#stop('crashed'),
      () => this.#evict(),
      () => this.#pause(),
      () => this.#catchUp(),
    ]
    for (let step = 0; step < steps; step++) {
      await actions[below(actions.length)]?.()
      await this.#produce()
      await this.#stage.sleep(1 + below(below(2) === 0 ? 50 : 8_000))
    }
    await this.#catchUp()
  }

  /** Members start at once. In every other life, the first of them cannot commit, and crashes when another has. */
  async #startFirst(): Promise<void> {
    const { client, cluster, seed, sleep } = this.#stage
    const crashes = this.#variant.startsAtEnd === true && seed % 2 === 0
    const match = { api: 'OffsetCommit', clientId: `member-${this.#names}` } as const
    const fault = crashes
      ? cluster.faults.failRequests({ ...match, error: 'COORDINATOR_LOAD_IN_PROGRESS' })
      : null
    await this.#scaleUp(2 + below(2))
    while (!this.#isDue && (await client.admin().committedOffsets(groupId)).length === 0) await sleep(100)
    this.#isDue = true
    await this.#produce()
    if (fault === null) {
      await sleep('15s')
      return
    }
    this.model.isStartInDoubt = true
    for (const member of this.#members.splice(0)) member.crash()
  }

  /** Some partitions get nothing, so that a group may have delivered no record from them. */
  async #produce(): Promise<void> {
    for (const partition of this.model.partitions.keys()) {
      if (below(3) === 0) continue
      const values = Array.from({ length: 1 + below(3) }, () => `${this.#names++}`)
      const places = await this.#producer.sendAll(values.map((value) => ({ topic, partition, value })))
      for (const [i, { offset }] of places.entries())
        this.model.stored(partition, { offset, value: values[i] ?? '', isDue: this.#isDue })
    }
  }

  async #abort(): Promise<void> {
    this.events.add('aborted')
    await this.#transactional.initTransactions()
    const transaction = this.#transactional.transaction()
    for (const partition of this.model.partitions.keys())
      await transaction.send({ topic, partition, value: 'aborted' })
    await this.#produce()
    await this.#stage.sleep(1 + below(2_000))
    await transaction.abort()
  }

  async #addPartition(): Promise<void> {
    const count = this.model.partitions.length + 1
    if (count > partitionsMax) return
    this.events.add(this.#members.length === 0 ? 'grown while stopped' : 'grown')
    this.model.grow(count)
    await this.#stage.client.admin().createPartitions(topic, count)
  }

  async #scaleUp(count: number): Promise<void> {
    const { connect, start } = this.#stage
    const options = {
      topics: [topic],
      groupId,
      ...(this.#groupProtocol === 'consumer' && { groupProtocol: this.#groupProtocol }),
    }
    const starting = Array.from({ length: Math.min(count, membersMax - this.#members.length) }, () => {
      const name = `member-${this.#names++}`
      return start(name, () => {
        const client = connect(name)
        this.#variant
          .read(client, options, this.model)
          .catch((error: unknown) => this.model.violations.add(`failed: ${error}`))
        return client
      })
    })
    this.#members.push(...(await Promise.all(starting)))
  }

  async #stop(how: 'closed' | 'crashed'): Promise<void> {
    const [member] = this.#members.splice(below(this.#members.length), 1)
    if (member === undefined) return
    this.events.add(how)
    if (how === 'closed') await member.call((client) => client.close())
    member.crash()
  }

  async #evict(): Promise<void> {
    if (this.#members.length === 0) return
    const fault = this.#stage.cluster.faults.forceRebalance({ group: groupId, evict: true })
    await this.#stage.sleep('3s')
    if (fault.fired > 0) this.events.add('evicted')
    fault.undo()
  }

  async #pause(): Promise<void> {
    const { client, cluster, sleep } = this.#stage
    const admin = client.admin()
    while (this.#members.length > 0) await this.#stop(below(3) === 0 ? 'crashed' : 'closed')
    // The sessions of crashed members end meanwhile.
    await sleep('1m')
    const { partitions } = this.model
    for (const { partition, offset } of await admin.committedOffsets(groupId))
      Object.assign(partitions[partition] ?? {}, { committed: offset })
    for (let left = 1 + below(3); left > 0; left--) {
      if (below(2) === 0) await this.#addPartition()
      await this.#produce()
      await cluster.clock.advance(`${2 + below(12)}d`)
    }
    const positions = partitions.map((_, partition) => ({ topic, partition, at: 'beginning' as const }))
    for (const { partition, offset } of await admin.listOffsets(positions)) {
      if (this.model.unread(partition).some((record) => record.offset < offset)) this.events.add('overtaken')
      Object.assign(partitions[partition] ?? {}, { logStart: offset })
    }
    await this.#produce()
    await this.#scaleUp(1 + below(membersMax))
  }

  async #catchUp(): Promise<void> {
    const { model } = this
    if (this.#members.length === 0) await this.#scaleUp(1)
    const missed = () =>
      model.partitions.flatMap((_, i) => model.unread(i).map(({ offset }) => `missed: ${i}/${offset}`))
    for (let ms = 0; ms < catchUpMs && missed().length > 0 && model.violations.size === 0; ms += 1_000)
      await this.#stage.sleep('1s')
    for (const violation of missed()) model.violations.add(violation)
  }
}

export async function runLife(variant: Variant, groupProtocol: GroupProtocol, seed: number) {
  const topics = [{ name: topic, partitions: 3, configs: variant.topicConfigs ?? {} }]
  const settings = { 'group.initial.rebalance.delay.ms': 3_000 }
  const { value } = await simulated({ seed, topics, settings, timeLimit: '2h' }, async (stage) => {
    const life = new Life(stage, variant, groupProtocol)
    await life.run()
    return { violations: [...life.model.violations], events: life.events }
  })
  return value
}
