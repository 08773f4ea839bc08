/** Writes slowly to a topic with a short retention, while `RetentionBounds` watches its replicas. */
import { KafkaError } from '../../../client/client.ts'
import type { Cluster } from '../cluster.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, pick, sleep } from '../context.ts'
import { createTopic, placements } from '../workloads/probes.ts'
import { clientOf } from '../workloads/producers.ts'
import { writeTransactions } from '../workloads/transactional-writer.ts'
import type { Workload } from '../workloads/workload.ts'
import { RetentionBounds } from './bounds.ts'
import { type ExpiringTopicPlan, expiringTopic } from './configs.ts'

const lookEveryMs = 50
const listEveryMs = 200
const configsByKind = {
  plain: {},
  compacted: { 'cleanup.policy': 'compact,delete', 'min.cleanable.dirty.ratio': '0' },
  tiered: { 'remote.storage.enable': 'true', 'local.retention.ms': '500' },
}

export class ExpiringTopicWorkload implements Workload {
  readonly #context: Context
  readonly #plan: ExpiringTopicPlan
  readonly #bounds: RetentionBounds
  #quorum = ''

  constructor(context: Context, cluster: Cluster, plan: ExpiringTopicPlan) {
    this.#context = context
    this.#plan = plan
    this.#bounds = new RetentionBounds(cluster, context.recorder, plan.retentionMs)
  }

  async createTopic(): Promise<string | null> {
    const { retentionMs, replicas, kind } = this.#plan
    const client = new ClusterClient(this.#context, 'creator of the expiring topic')
    const configs = { 'retention.ms': String(retentionMs), ...configsByKind[kind] }
    const problem = await createTopic(client, {
      name: expiringTopic,
      numPartitions: 1,
      replicationFactor: replicas,
      assignments: [],
      configs: Object.entries(configs).map(([name, value]) => ({ name, value })),
    })
    const placed = (await placements(client, 1))?.find(({ topic }) => topic === expiringTopic)
    client.close()
    this.#quorum = `${placed?.topicId}-0`
    return problem ?? (placed === undefined ? 'it is not in the metadata' : null)
  }

  start(): Promise<void>[] {
    return [
      this.#write(),
      this.#list(),
      this.#watch(),
      ...(this.#plan.hasTransactions ? [this.#transact()] : []),
    ]
  }

  async check(): Promise<string | null> {
    return null
  }

  async #watch(): Promise<void> {
    while (!this.#context.isStopping) {
      this.#bounds.look(this.#quorum)
      await sleep(this.#context, lookEveryMs)
    }
    this.#bounds.checkNoneWasEarly()
  }

  async #write(): Promise<void> {
    const context = this.#context
    const random = context.random.fork('expiring records')
    const client = clientOf(context, 'expiring writer')
    const producer = client.producer({ lingerMs: 0, deliveryTimeoutMs: 5000, createTopics: false })
    while (!context.isStopping) {
      const sentMs = context.clock.monotonic()
      try {
        const { offset } = await producer.send({
          topic: expiringTopic,
          key: `k${random.below(20)}`,
          value: 'v'.repeat(100),
          timestamp: context.clock.now() + this.#plan.timestampSkewMs,
        })
        this.#bounds.add({ offset, sentMs, acknowledgedMs: context.clock.monotonic() })
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error
      }
      await sleep(context, random.below(pick([200, 600, 600, 3000], random)))
    }
    await client.close({ timeoutMs: 0 }).catch(() => {})
  }

  /** Each lookup begins a notice period, which must not delay a deletion beyond the grace. */
  async #list(): Promise<void> {
    const context = this.#context
    const client = clientOf(context, 'lister of the expiring topic')
    const admin = client.admin({ timeoutMs: 2000 })
    while (!context.isStopping) {
      await admin
        .listOffsets([{ topic: expiringTopic, partition: 0, at: 'beginning' }])
        .catch((error: unknown) => {
          if (!(error instanceof KafkaError)) throw error
        })
      await sleep(context, listEveryMs)
    }
    await client.close({ timeoutMs: 0 }).catch(() => {})
  }

  #transact(): Promise<void> {
    const { clock } = this.#context
    this.#bounds.transactionsSinceMs = clock.monotonic()
    return writeTransactions(
      this.#context,
      'expiring transactions',
      async (transaction) => {
        const sentMs = clock.monotonic()
        await transaction.send({ topic: expiringTopic, key: 'transactional', value: 'v' })
        // A producer's earlier transactions have ended in a partition before its next one can write there.
        this.#bounds.transactionsSinceMs = sentMs
        return () => {}
      },
      12_000,
    )
  }
}
