// @slow
/**
 * The life of a group that keeps its state in snapshots, checked against a model. A partition's state is the list of
 * its committed values, so every state that a handler or a snapshot has shows a lost, repeated or aborted record.
 * The group gains topics, partitions and versions, and a standby replaces its cluster. A plain group reads the same topics.
 */
import { json } from 'node:stream/consumers'
import t from 'tap'
import type { Client, ConsumerRecord, RestoredSnapshot, TopicPartition } from '../../../client/client.ts'
import type { Instance, SimulateOptions } from '../../../src/testkit/simulate/testing.ts'
import { pick, SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { type Stage, simulated } from '../simulated.ts'
import { Sites } from '../sites.ts'

type Protocol = 'classic' | 'consumer'
interface Plan {
  readonly protocol: Protocol
  /** Without the default undo period, snapshots overtake the group's own members too. */
  readonly deletesAtOnce: boolean
}
interface State {
  readonly values: string[]
}
interface ModelPartition extends TopicPartition {
  /** The committed records, including those that have been deleted. */
  records: { readonly offset: number; readonly value: string; readonly sentMs: number }[]
}
/** A state that was claimed to contain the records below an offset. */
interface Claim extends TopicPartition {
  readonly offset: number
  readonly values: string
}

const [groupId, plainGroupId] = ['totals', 'audit']
const firstTopic = 'usage'
const day = 86_400_000
/** A life takes every kind of step once, and this many of any kind. */
const extraSteps = 10
const partitionsMax = 8
const seedCount = Number(process.env.LOGRAFT_SEEDS ?? 2)

function topicOf(name: string, { deletesAtOnce }: Plan) {
  const configs = { 'cleanup.policy': 'snapshot', ...(deletesAtOnce && { 'lograft.snapshot.undo.ms': '0' }) }
  return { name, partitions: 2, configs }
}

class Life {
  readonly violations = new Set<string>()
  /** The kinds of events that have occurred. */
  readonly events = new Set<string>()
  readonly #stage: Stage
  readonly #sites: Sites
  readonly #plan: Plan
  readonly #random: SeededRandom
  /** The messages of all brokers' warnings. */
  readonly #warnings: readonly string[]
  #partitions: ModelPartition[] = []
  /** They are checked later, because a record can be delivered before its producer has seen the commit. */
  readonly #claims: Claim[] = []
  readonly #members: Instance<Client>[] = []
  #plainMember: Instance<Client> | null = null
  readonly #delivered = new Set<string>()
  /** The values that the plain group has got, or that were deleted before it could. */
  readonly #passed = new Set<string>()
  /** The topics in which snapshots have deleted records after the plain group's offset. */
  readonly #overtaken = new Set<string>()
  /** The topics in which the plain group had an offset at the last check, so that the brokers know it as a reader. */
  #plainTopics = new Set<string>()
  #version = 1
  #names = 0
  /** The next record makes its handler stall for longer than a rebalance waits. */
  #isStallDue = false

  constructor(stage: Stage, sites: Sites, plan: Plan, warnings: readonly string[]) {
    this.#stage = stage
    this.#sites = sites
    this.#plan = plan
    this.#warnings = warnings
    this.#random = new SeededRandom(stage.seed)
    this.#grow(firstTopic, 2)
  }

  get #admin() {
    return this.#sites.client.admin()
  }

  get #topics(): string[] {
    return [...new Set(this.#partitions.map(({ topic }) => topic))]
  }

  /** These are also taken while a standby follows. */
  readonly #briefSteps: (() => unknown)[] = [
    () => this.#members.length < 3 && this.#join(),
    () => this.#members.length < 3 && this.#join(),
    () => this.#takeMember()?.call((member) => member.close()),
    () => this.#takeMember()?.crash(),
    () => this.#evict(),
    () => this.#addPartition(),
    () => this.#addTopic(),
    () => this.#raiseVersion(),
    () => (this.#plainMember === null ? this.#startPlain() : this.#stopPlain()),
    () => {
      this.#isStallDue = true
    },
    // Saves arrive after their member has lost the partition.
    () => {
      const ms = this.#random.below(20_000)
      this.#sites.cluster.faults.delayRequests({ api: 'AlterSnapshots', times: 3, ms })
    },
  ]

  async run(): Promise<void> {
    const random = this.#random
    const steps = [...this.#briefSteps, () => this.#pause(), () => this.#pause()]
    // A standby depends on the undo period whenever its copy is behind.
    if (!this.#plan.deletesAtOnce) steps.push(() => this.#failOver())
    const left = [...steps, ...Array.from({ length: extraSteps }, () => pick(steps, random))]
    await this.#join()
    await this.#startPlain()
    while (left.length > 0 && this.violations.size === 0) {
      await this.#take(left.splice(random.below(left.length), 1))
      await this.#checkDeletions()
    }
    if (this.violations.size === 0) await this.#finish()
    this.#checkClaims()
  }

  async #take(steps: readonly (() => unknown)[]): Promise<void> {
    for (const step of steps) {
      await this.#produce()
      await step()
      await this.#stage.sleep(pick([5, 300, 4000, 15_000], this.#random))
    }
  }

  #stateOptions() {
    const restore = async ({ topic, partition, offset, content }: RestoredSnapshot): Promise<State> => {
      const state = (await json(content)) as State
      this.#claims.push({ topic, partition, offset, values: state.values.join() })
      return state
    }
    return {
      topics: this.#topics,
      groupId,
      groupProtocol: this.#plan.protocol,
      keyed: false,
      ...(this.#version > 1 && { version: this.#version, migrate: restore }),
      initial: (): State => ({ values: [] }),
      restore,
      save: (state: State) => JSON.stringify(state),
    }
  }

  async #join(): Promise<void> {
    const name = `member-${this.#names++}`
    const usesLoop = this.#random.chance(0.5)
    const isEager = this.#plan.protocol === 'classic' && this.#stage.seed % 2 === 0
    const member = await this.#stage.start(name, async () => {
      const client = this.#sites.connect(name, { metadataMaxAgeMs: 10_000 })
      const consumer = await client.snapshots.consumer({
        ...this.#stateOptions(),
        ...(isEager && { assignors: ['range'] }),
        rebalanceTimeoutMs: 10_000,
        saveIntervalMs: 5000,
        // A member that prefetches nothing is overtaken by late saves.
        partitionBytesMax: 1,
        prefetchBytesMax: 1,
      })
      const loop = async (): Promise<void> => {
        for await (const record of consumer) await this.#apply(record)
      }
      const running = usesLoop ? loop() : consumer.run((record) => this.#apply(record))
      running.catch((error: Error) => this.violations.add(`failed: ${name}: ${error.message}`))
      return client
    })
    this.#members.push(member)
  }

  async #apply({ topic, partition, offset, value, state }: ConsumerRecord & { state: State }): Promise<void> {
    const pauseMs = this.#isStallDue ? 30_000 : 1 + this.#random.below(200)
    this.#isStallDue = false
    this.#claims.push({ topic, partition, offset, values: state.values.join() })
    this.#delivered.add(String(value))
    // The state is wrong while the handler waits.
    state.values.push('unfinished')
    await new Promise((resolve) => setTimeout(resolve, pauseMs))
    state.values.splice(-1, 1, String(value))
  }

  #takeMember() {
    return this.#members.splice(this.#random.below(this.#members.length || 1), 1)[0]
  }

  async #startPlain(): Promise<void> {
    const name = `${plainGroupId}-${this.#names++}`
    this.#plainMember ??= await this.#stage.start(name, () => {
      const client = this.#sites.connect(name, { metadataMaxAgeMs: 10_000 })
      client
        .consumer({ topics: this.#topics, groupId: plainGroupId })
        .run(({ value }) => void this.#passed.add(String(value)))
        .catch((error: Error) => this.violations.add(`failed: ${name}: ${error.message}`))
      return client
    })
  }

  async #stopPlain(): Promise<void> {
    if (this.#random.chance(0.5)) await this.#plainMember?.call((client) => client.close())
    this.#plainMember?.crash()
    this.#plainMember = null
  }

  async #produce(): Promise<void> {
    const isAborted = this.#random.chance(0.3)
    await using producer = this.#sites.client.producer({ transactionalId: 'meter' })
    const transaction = producer.transaction()
    for (let left = 1 + this.#random.below(5); left > 0; left--) {
      const { topic, partition, records } = pick(this.#partitions, this.#random)
      const value = `${isAborted ? 'aborted-' : ''}${this.#names++}`
      const { offset } = await transaction.send({ topic, partition, value })
      if (!isAborted) records.push({ offset, value, sentMs: Date.now() })
    }
    await (isAborted ? transaction.abort() : transaction.commit())
  }

  async #evict(): Promise<void> {
    const group = await this.#admin.describeGroup(groupId).catch(() => null)
    if (group?.state === 'Stable') this.#sites.cluster.faults.forceRebalance({ group: groupId, evict: true })
  }

  /** Returns the topic's number of partitions. */
  #grow(topic: string, added: number): number {
    const count = this.#partitions.filter((one) => one.topic === topic).length
    for (let partition = count; partition < count + added; partition++)
      this.#partitions.push({ topic, partition, records: [] })
    return count + added
  }

  async #addPartition(): Promise<void> {
    if (this.#partitions.length >= partitionsMax) return
    const topic = pick(this.#topics, this.#random)
    await this.#admin.createPartitions(topic, this.#grow(topic, 1))
  }

  async #addTopic(): Promise<void> {
    if (this.#partitions.length >= partitionsMax) return
    const name = `${firstTopic}-${this.#names++}`
    this.events.add('subscribed')
    await this.#admin.createTopics([topicOf(name, this.#plan)])
    this.#grow(name, 2)
    await this.#produce()
    await this.#deploy()
    if (this.#plainMember === null) return
    await this.#stopPlain()
    await this.#startPlain()
  }

  async #raiseVersion(): Promise<void> {
    this.#version++
    await this.#deploy()
  }

  /** A member with the present topics and version runs beside the outdated ones, and then replaces them. */
  async #deploy(): Promise<void> {
    const outdated = this.#members.splice(0)
    await this.#join()
    await this.#stage.sleep(pick([5, 8000], this.#random))
    for (const member of outdated) await member.call((client) => client.close())
  }

  async #pause(): Promise<void> {
    await this.#stopPlain()
    await this.#produce()
    await this.#stage.sleep('6s')
    for (const member of this.#members.splice(0)) member.crash()
    await this.#produce()
    await this.#stage.sleep('1m')
    await this.#advance(pick(['23h', '25h', '3w'], this.#random))
    await this.#join()
  }

  async #advance(duration: string): Promise<void> {
    await this.#sites.advance(duration)
    await this.#checkDeletions()
  }

  /** The group may save while the copy is behind, and the primary may be lost before the standby has that snapshot. */
  async #failOver(): Promise<void> {
    const random = this.#random
    const earlier = new Set(this.#partitions.flatMap(({ records }) => records))
    await this.#sites.startStandby()
    // One life in every run keeps the copy behind, whatever a change of the client does to the random draws.
    const staysBehind = this.#plan.protocol === 'classic' && this.#stage.seed === 1
    if (staysBehind || random.chance(0.75)) {
      await this.#take([pick(this.#briefSteps, random)])
      const stall = this.#sites.stallCopy()
      await this.#take([pick(this.#briefSteps, random), () => this.#stage.sleep('6s')])
      await this.#produce()
      if (!staysBehind && random.chance(0.75)) stall.undo()
      await this.#stage.sleep(pick([5, 300, 1000], random))
    }
    for (const member of [...this.#members.splice(0), this.#plainMember]) member?.crash()
    this.#plainMember = null
    this.#checkClaims()
    const ends = await this.#sites.failOver()
    this.events.add('promoted')
    this.#plainTopics.clear()
    this.#partitions = this.#partitions.filter((place) => {
      const end = ends.find((one) => isSamePartition(one, place))
      const lost = place.records.filter(({ offset }) => offset >= (end?.offset ?? 0))
      if (lost.some((record) => earlier.has(record))) this.violations.add(`lost: ${nameOf(place)}`)
      if (lost.length > 0) this.events.add('promoted while behind')
      place.records = place.records.filter((record) => !lost.includes(record))
      return end !== undefined
    })
    await this.#join()
  }

  /** Both groups catch up. Two days later, the snapshots alone have every record. */
  async #finish(): Promise<void> {
    this.#sites.cluster.faults.clear()
    if (this.#members.length === 0) await this.#join()
    await this.#startPlain()
    // A crashed member's partitions move when its session ends, and their next owner saves them.
    await this.#stage.sleep('3m')
    for (const member of this.#members) await member.call((client) => client.close())
    for (const { value } of this.#partitions.flatMap(({ records }) => records)) {
      if (!this.#delivered.has(value)) this.violations.add(`missed: ${groupId} lacks ${value}`)
      if (!this.#passed.has(value)) this.violations.add(`missed: ${plainGroupId} lacks ${value}`)
    }
    await this.#advance('2d')
    await using consumer = await this.#sites.client.snapshots.consumer({
      ...this.#stateOptions(),
      stopAtEnd: true,
    })
    for await (const record of consumer) this.violations.add(`unsaved: ${nameOf(record)} at ${record.offset}`)
    for (const { topic, partition } of this.#partitions) {
      const values = consumer.stateOf({ topic, partition })?.values.join() ?? 'none'
      this.#claims.push({ topic, partition, offset: Infinity, values })
    }
    for (const topic of this.#overtaken) {
      if (!this.#warnings.some((message) => message.includes(topic) && message.includes(plainGroupId)))
        this.violations.add(`unreported: ${plainGroupId} was overtaken in ${topic}`)
    }
  }

  #checkClaims(): void {
    for (const claim of this.#claims.splice(0)) {
      const { records = [] } = this.#partitions.find((one) => isSamePartition(one, claim)) ?? {}
      const values = records.flatMap(({ offset, value }) => (offset < claim.offset ? value : [])).join()
      if (claim.values !== values)
        this.violations.add(`wrong: ${nameOf(claim)} has ${claim.values} at ${claim.offset}, not ${values}`)
    }
  }

  /** By default no record goes within a day, so only a plain group that has paused for longer can lose any. */
  async #checkDeletions(): Promise<void> {
    const positions = this.#partitions.map(({ topic, partition }) => ({
      topic,
      partition,
      at: 'beginning' as const,
    }))
    const offsets = await this.#admin.committedOffsets(plainGroupId)
    for (const start of await this.#admin.listOffsets(positions)) {
      const { records = [] } = this.#partitions.find((one) => isSamePartition(one, start)) ?? {}
      for (const { value, sentMs } of records.filter(({ offset }) => offset < start.offset)) {
        this.events.add('deleted')
        if (!this.#plan.deletesAtOnce && Date.now() - sentMs < day)
          this.violations.add(`early: ${value} is deleted from ${nameOf(start)}`)
        if (!this.#passed.has(value) && this.#plainTopics.has(start.topic)) {
          this.events.add('overtaken')
          this.#overtaken.add(start.topic)
        }
        this.#passed.add(value)
      }
    }
    this.#plainTopics = new Set(offsets.map(({ topic }) => topic))
  }
}

const nameOf = ({ topic, partition }: TopicPartition): string => `${topic}/${partition}`
const isSamePartition = (a: TopicPartition, b: TopicPartition): boolean => nameOf(a) === nameOf(b)

async function runLife(plan: Plan, seed: number) {
  const warnings: string[] = []
  const options: Pick<SimulateOptions, 'onEvent'> = {
    onEvent: ({ level, message }) => level === 'warn' && warnings.push(message),
  }
  const { value } = await simulated(
    { ...options, seed, topics: [topicOf(firstTopic, plan)], timeLimit: '2h', summary: false },
    async (stage) => {
      const life = new Life(stage, new Sites(stage, options), plan, warnings)
      await life.run()
      return { violations: [...life.violations], events: life.events }
    },
  )
  return value
}

const occurred = new Set<string>()

for (const protocol of ['classic', 'consumer'] as const) {
  t.test(`${protocol}: every state is that of the model`, { timeout: 600_000 }, async (t) => {
    for (let seed = 1; seed <= seedCount; seed++) {
      const { violations, events } = await runLife({ protocol, deletesAtOnce: seed % 3 === 2 }, seed)
      t.strictSame(violations, [], `seed ${seed}`)
      for (const event of events) occurred.add(event)
    }
  })
}

t.test('every kind of event has occurred', async (t) => {
  t.strictSame([...occurred].sort(), [
    'deleted',
    'overtaken',
    'promoted',
    'promoted while behind',
    'subscribed',
  ])
})
