// @slow takes half a minute
/**
 * Transactions write to topics with each cleanup policy while two cluster events overlap. Afterwards every replica
 * must serve the committed state.
 */
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { settingsOf } from '../../client/base/settings.ts'
import type { Client, Producer } from '../../client/client.ts'
import { Cluster } from '../../client/connection/cluster.ts'
import { newestLevel } from '../../src/machines/cluster/features.ts'
import { CreateTopics } from '../../src/protocol/apis/create-topics.ts'
import { RealTimeCluster } from '../support/real-time-cluster.ts'

const settings = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'log.cleaner.backoff.ms': 50,
  'log.retention.check.interval.ms': 50,
  'auto.leader.rebalance.enable': false,
  'lograft.election.timeout.ms': 1000,
}
const compacted = { 'min.cleanable.dirty.ratio': '0.01', 'delete.retention.ms': '0' }
const topics: Record<string, Record<string, string>> = {
  compacted: { 'cleanup.policy': 'compact', ...compacted },
  trimmed: { 'retention.bytes': '3000' },
  'compacted-trimmed': { 'cleanup.policy': 'compact,delete', 'retention.bytes': '3000', ...compacted },
  snapshotted: {
    'cleanup.policy': 'snapshot',
    'lograft.snapshot.undo.ms': '0',
    'retention.bytes': '1',
    'retention.ms': '1',
  },
}
const names = Object.keys(topics)
const partitions = [...names, '__snapshots.snapshotted'].map((topic) => ({ topic, partition: 0 }))

interface Entry {
  readonly offset: number
  readonly key: string
  readonly value: string | null
}

function latest(entries: readonly Entry[]): Record<string, string | null> {
  const rows = Object.entries(Object.fromEntries(entries.map(({ key, value }) => [key, value])))
  return Object.fromEntries(rows.filter(([, value]) => value !== null))
}

class Scenario {
  readonly brokers: RealTimeCluster
  readonly client: Client
  replicas = [1, 2, 3]
  level: number
  readonly #producer: Producer
  /** By topic: the committed records. */
  #committed = new Map<string, Entry[]>()
  #count = 0

  constructor(brokers: RealTimeCluster, level: number) {
    this.brokers = brokers
    this.level = level
    // Broker 1 is never restarted, so its address stays valid.
    this.client = brokers.client(1)
    this.#producer = this.client.producer({ transactionalId: 'writer' })
  }

  async createTopics(): Promise<void> {
    this.replicas = [1, 2, 3]
    this.#committed = new Map(names.map((name) => [name, []]))
    // The admin client cannot choose the replicas.
    const cluster = new Cluster(settingsOf({ bootstrap: this.brokers.running.get(1)!.bootstrap }))
    const response = await cluster.request(1, CreateTopics, {
      timeoutMs: 30_000,
      topics: names.map((name) => ({
        name,
        numPartitions: -1,
        replicationFactor: -1,
        assignments: [{ partitionIndex: 0, brokerIds: this.replicas }],
        configs: Object.entries({ 'segment.bytes': '1024', ...topics[name] }).map(([name, value]) => ({
          name,
          value,
        })),
      })),
    })
    cluster.close()
    for (const { errorCode, errorMessage } of response.topics)
      if (errorCode !== 0) throw new Error(`${errorMessage}`)
  }

  async start(id: number): Promise<void> {
    await this.brokers.start(id, { set: { featureLevelMax: `${this.level}` } })
  }

  /** Updates and deletes keys in transactions, of which every third aborts, and saves a snapshot. */
  async work(): Promise<void> {
    for (let i = 0; i < 9; i++) {
      const n = this.#count++
      const key = i === 0 ? `once-${n}` : i === 4 ? `once-${n - 13}` : `key-${n % 4}`
      const value = i === 4 ? null : `${n}`.padEnd(300, '.')
      const transaction = this.#producer.transaction()
      const sent = await Promise.all(names.map((topic) => transaction.send({ topic, key, value })))
      if (i % 3 === 2) await transaction.abort()
      else {
        await transaction.commit()
        for (const { topic, offset } of sent) this.#committed.get(topic)?.push({ offset, key, value })
      }
    }
    const state = this.#committed.get('snapshotted')!.slice(0, -2)
    const offset = state.at(-1)!.offset + 1
    await this.client.snapshots.save({
      topic: 'snapshotted',
      partition: 0,
      offset,
      content: JSON.stringify(state),
    })
  }

  /** Leaves a transaction open during `act`, and aborts it afterwards. */
  async inOpenTransaction(act: () => Promise<void>): Promise<void> {
    await using producer = this.client.producer({ transactionalId: 'undecided' })
    const transaction = producer.transaction()
    await Promise.all(names.map((topic) => transaction.send({ topic, key: 'key-0', value: 'aborted' })))
    await act()
    await transaction.abort()
  }

  async check(t: Test, leader: number): Promise<void> {
    await this.lead(leader)
    const committed = (topic: string) => this.#committed.get(topic)!
    await this.brokers.until(
      async () => (await this.#read('compacted')).length < committed('compacted').length,
    )
    t.same(latest(await this.#read('compacted')), latest(committed('compacted')), `compacted on ${leader}`)

    await this.brokers.until(async () => (await this.#read('trimmed'))[0]!.offset > 0)
    const tail = await this.#read('trimmed')
    t.strictSame(tail, committed('trimmed').slice(-tail.length), `trimmed on ${leader}`)

    const both = await this.#read('compacted-trimmed')
    const retained = committed('compacted-trimmed').filter(({ offset }) => offset >= both[0]!.offset)
    t.same(latest(both), latest(retained), `compacted and trimmed on ${leader}`)

    const snapshot = (await this.client.snapshots.restore({ topic: 'snapshotted', partition: 0 }))!
    const restored: Entry[] = JSON.parse(await text(snapshot.content))
    const rest = await this.#read('snapshotted', snapshot.offset)
    t.strictSame([...restored, ...rest], committed('snapshotted'), `snapshot and tail on ${leader}`)
  }

  async lead(to: number, of = partitions): Promise<void> {
    const admin = this.client.admin()
    const describe = async (topic: string) =>
      (await admin.listTopics({ internal: true })).find(({ name }) => name === topic)!.partitions[0]!
    for (const { topic, partition } of of) {
      await this.brokers.until(async () => (await describe(topic)).inSync.includes(to))
      const { leader: from, replicas } = await describe(topic)
      if (from !== to) await admin.transferLeadership([{ topic, partition, replicas, from, to }])
    }
  }

  async #read(topic: string, from: number | 'beginning' = 'beginning'): Promise<Entry[]> {
    const options = { isolation: 'read_committed', stopAtEnd: true } as const
    const entries: Entry[] = []
    const consumer = this.client.consumer({
      assignments: [{ topic, partition: 0, from }],
      from: 'beginning',
      ...options,
    })
    for await (const { offset, key, value } of consumer) {
      entries.push({ offset, key: `${key}`, value: value === null ? null : `${value}` })
    }
    return entries
  }
}

interface ClusterEvent {
  begin(scenario: Scenario): Promise<void>
  end(scenario: Scenario): Promise<void>
}

/** Pairs nest in this order: a level is finalized last, when all brokers run and can write. */
const events: Record<string, ClusterEvent> = {
  'an upgrade': {
    async begin(scenario) {
      scenario.level = newestLevel
      await scenario.brokers.stop(2)
      await scenario.start(2)
    },
    async end(scenario) {
      for (const id of [3, 4]) {
        await scenario.brokers.stop(id)
        await scenario.start(id)
      }
      await scenario.client.admin().updateFeatures({ 'lograft.version': newestLevel })
    },
  },
  'a reassignment': {
    async begin(scenario) {
      // The reassignment stays in progress until its target is back.
      await scenario.brokers.stop(4)
      scenario.replicas = [1, 3, 4]
      const moves = partitions.map((partition) => ({ ...partition, replicas: scenario.replicas }))
      await scenario.client.admin().alterPartitionReassignments(moves)
    },
    end: (scenario) => scenario.start(4),
  },
  'a full disk': {
    async begin(scenario) {
      await scenario.lead(1, [...partitions, { topic: '__transaction_state', partition: 0 }])
      scenario.brokers.diskOf(3).fill(0)
    },
    end: async ({ brokers }) => brokers.diskOf(3).fill(null),
  },
  'topic re-creation': {
    async begin(scenario) {
      await scenario.client.admin().deleteTopics(names)
      await scenario.createTopics()
    },
    end: async () => {},
  },
}

const all = Object.entries(events)
for (const [at, [outerName, outer]] of all.entries()) {
  for (const [innerName, inner] of all.slice(at + 1)) {
    t.test(`every replica serves the committed state after ${innerName} during ${outerName}`, async (t) => {
      const level = outerName === 'an upgrade' ? newestLevel - 1 : newestLevel
      const brokers = new RealTimeCluster({ settings })
      t.teardown(() => brokers.stop())
      const start = (id: number, max: number) => brokers.start(id, { set: { featureLevelMax: `${max}` } })
      await Promise.all([1, 2, 3].map((id) => start(id, level)))
      // Broker 1 is upgraded before the client learns its address.
      await brokers.stop(1)
      await start(1, newestLevel)
      const scenario = new Scenario(brokers, level)
      await scenario.createTopics()
      await scenario.work()
      await start(4, level)
      await scenario.inOpenTransaction(async () => {
        await outer.begin(scenario)
        await inner.begin(scenario)
      })
      await scenario.work()
      await inner.end(scenario)
      await outer.end(scenario)
      // The reassignment may end after both events.
      await scenario.client.admin().awaitReassignments(partitions)
      await scenario.work()
      for (const id of scenario.replicas) await scenario.check(t, id)
    })
  }
}
