// @slow
/**
 * The life of a group that keeps its state in snapshots, checked against a model. A partition's state is the list of
 * its committed values, so every state that a handler or a snapshot has shows a lost, repeated or aborted record.
 */
import { json } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import type { Client, ConsumerRecord } from '../../../client/client.ts'
import type { Instance } from '../../../src/testkit/simulate/simulation.ts'
import { pick, SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { type Stage, simulated } from '../simulated.ts'

type Protocol = 'classic' | 'consumer'
interface State {
  readonly values: string[]
}
/** A state that was claimed to contain the records below an offset. */
interface Claim {
  readonly partition: number
  readonly offset: number
  readonly values: string
}

const topic = 'usage'
const groupId = 'totals'
const stepCount = 40
const partitionsMax = 6
const seedCount = Number(process.env.LOGRAFT_SEEDS ?? 3)

class Life {
  /** The committed records of each partition. */
  readonly model: { offset: number; value: string }[][] = [[], []]
  readonly claims: Claim[] = []
  readonly delivered = new Set<string>()
  readonly failures: string[] = []
  readonly #stage: Stage
  readonly #protocol: Protocol
  readonly #random: SeededRandom
  readonly #members: Instance<{ close(): Promise<void> }>[] = []
  #starts = 0
  #sends = 0
  /** The next record makes its handler stall for longer than a rebalance waits. */
  #isStallDue = false

  constructor(stage: Stage, protocol: Protocol) {
    this.#stage = stage
    this.#protocol = protocol
    this.#random = new SeededRandom(stage.seed)
  }

  async run(): Promise<void> {
    const { cluster, client, sleep } = this.#stage
    const random = this.#random
    const steps: (() => unknown)[] = [
      () => this.#members.length < 3 && this.#join(),
      () => this.#members.length < 3 && this.#join(),
      () => this.#takeMember()?.call((member) => member.close()),
      () => this.#takeMember()?.crash(),
      () => this.#evict(),
      () => this.#addPartition(client),
      () => this.#pause(),
      () => {
        this.#isStallDue = true
      },
      // Saves arrive after their member has lost the partition.
      () => cluster.faults.delayRequests({ api: 'AlterSnapshots', times: 3, ms: random.below(20_000) }),
    ]
    await this.#join()
    for (let step = 0; step < stepCount; step++) {
      await this.#produce()
      await pick(steps, random)()
      await sleep(pick([5, 300, 4000, 15_000], random))
    }
    cluster.faults.clear()
    if (this.#members.length === 0) await this.#join()
    const values = this.model.flat().map(({ value }) => value)
    await this.#stage.until(() => this.failures.length > 0 || values.every((one) => this.delivered.has(one)))
    // A crashed member's partitions move when its session ends, and their next owner saves them.
    await sleep('3m')
    for (const member of this.#members) await member.call((one) => one.close())
  }

  async #join(): Promise<void> {
    const name = `member-${this.#starts++}`
    const usesLoop = this.#random.chance(0.5)
    const isEager = this.#protocol === 'classic' && this.#stage.seed % 2 === 0
    const member = await this.#stage.start(name, async () => {
      const client = this.#stage.connect(name, { metadataMaxAgeMs: 10_000 })
      const consumer = await client.snapshots.consumer({
        topics: [topic],
        groupId,
        keyed: false,
        groupProtocol: this.#protocol,
        ...(isEager && { assignors: ['range'] }),
        rebalanceTimeoutMs: 10_000,
        saveIntervalMs: 5000,
        // A member that prefetches nothing is overtaken by late saves.
        partitionBytesMax: 1,
        prefetchBytesMax: 1,
        initial: (): State => ({ values: [] }),
        restore: async ({ partition, offset, content }) => {
          const state = (await json(content)) as State
          this.claims.push({ partition, offset, values: state.values.join() })
          return state
        },
        save: (state) => JSON.stringify(state),
      })
      const loop = async (): Promise<void> => {
        for await (const record of consumer) await this.#apply(record)
      }
      const running = usesLoop ? loop() : consumer.run((record) => this.#apply(record))
      running.catch((error: Error) => this.failures.push(`${name}: ${error.message}`))
      return client
    })
    this.#members.push(member)
  }

  async #apply({ partition, offset, value, state }: ConsumerRecord & { state: State }): Promise<void> {
    const pauseMs = this.#isStallDue ? 30_000 : 1 + this.#random.below(200)
    this.#isStallDue = false
    this.claims.push({ partition, offset, values: state.values.join() })
    this.delivered.add(String(value))
    // The state is wrong while the handler waits.
    state.values.push('unfinished')
    await new Promise((resolve) => setTimeout(resolve, pauseMs))
    state.values.splice(-1, 1, String(value))
  }

  #takeMember() {
    return this.#members.splice(this.#random.below(this.#members.length || 1), 1)[0]
  }

  async #produce(): Promise<void> {
    const isAborted = this.#random.chance(0.3)
    const producer = this.#stage.client.producer({ transactionalId: 'meter' })
    const transaction = producer.transaction()
    for (let left = 1 + this.#random.below(5); left > 0; left--) {
      const partition = this.#random.below(this.model.length)
      const value = `${isAborted ? 'aborted-' : ''}${this.#sends++}`
      const { offset } = await transaction.send({ topic, partition, value })
      if (!isAborted) this.model[partition]?.push({ offset, value })
    }
    await (isAborted ? transaction.abort() : transaction.commit())
    await producer.close()
  }

  async #evict(): Promise<void> {
    const group = await this.#stage.client
      .admin()
      .describeGroup(groupId)
      .catch(() => null)
    if (group?.state === 'Stable')
      await this.#stage.cluster.faults.forceRebalance({ group: groupId, evict: true })
  }

  async #addPartition(client: Client): Promise<void> {
    if (this.model.length === partitionsMax) return
    await client.admin().createPartitions(topic, this.model.length + 1)
    this.model.push([])
  }

  async #pause(): Promise<void> {
    for (const member of this.#members.splice(0)) member.crash()
    await this.#produce()
    await this.#stage.sleep('1m')
    await this.#stage.cluster.clock.advance('3w')
    await this.#join()
  }
}

async function check(t: Test, life: Life, { client, seed }: Stage): Promise<void> {
  const { model, claims, failures } = life
  const valuesBelow = (partition: number, end: number): string =>
    (model[partition] ?? []).flatMap(({ offset, value }) => (offset < end ? value : [])).join()
  t.strictSame(failures, [], `seed ${seed}: no member has failed`)
  t.strictSame(
    claims.filter(({ partition, offset, values }) => values !== valuesBelow(partition, offset)),
    [],
    `seed ${seed}: all ${claims.length} states were right`,
  )
  for (const partition of model.keys()) {
    const snapshot = await client.snapshots.restore({ topic, partition, name: groupId })
    const { values } = snapshot === null ? { values: [] } : ((await json(snapshot.content)) as State)
    t.equal(
      values.join(),
      valuesBelow(partition, Infinity),
      `seed ${seed}: snapshot ${partition} is complete`,
    )
  }
  const [start] = await client.admin().listOffsets([{ topic, partition: 0, at: 'beginning' }])
  t.ok((start?.offset ?? 0) > 0, `seed ${seed}: snapshots have deleted records`)
}

for (const protocol of ['classic', 'consumer'] as const) {
  t.test(`${protocol}: every state is that of the model`, { timeout: 600_000 }, async (t) => {
    const configs = { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' }
    const topics = [{ name: topic, partitions: 2, configs }]
    for (let seed = 1; seed <= seedCount; seed++) {
      await simulated({ seed, topics, timeLimit: '1h', summary: false }, async (stage) => {
        const life = new Life(stage, protocol)
        await life.run()
        await check(t, life, stage)
      })
    }
  })
}
