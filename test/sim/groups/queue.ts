/**
 * Workers of a share group, which accept, release, reject, stall, pause and crash. deliveries.ts checks them while
 * they run. In the end:
 *
 * - queue-stuck: the group's start offset is the end of each partition
 * - queue-lost: each record in the log was accepted or rejected by a handler, or has reached the delivery limit.
 *   With a dead-letter topic, it was accepted or has a dead letter there
 * - queue-missing: the log has each job that was acknowledged to its producer, unless something may delete it
 * - queue-deleted: a declared queue's job that was acknowledged to its producer is neither finished nor a dead letter
 * - queue-aborted: with read_committed, no handler got a record of an aborted transaction
 */
import { type Client, KafkaError, RejectRecord } from '../../../client/client.ts'
import type { Cluster } from '../cluster.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, pick, sleep } from '../context.ts'
import { clockSkewMs } from '../faults.ts'
import { Jobs } from '../jobs/jobs.ts'
import { type JobRecord, KafkaMember } from '../jobs/kafka-member.ts'
import type { Rollback } from '../jobs/restore.ts'
import { Operator } from '../operator.ts'
import type { ReplicaView, ViewedRecord } from '../replica-views.ts'
import { tieredConfigs } from '../tiering/configs.ts'
import { boundsOf, createTopic } from '../workloads/probes.ts'
import { clientOf } from '../workloads/producers.ts'
import { textOf } from '../workloads/readers.ts'
import { writeTransactions } from '../workloads/transactional-writer.ts'
import type { Workload } from '../workloads/workload.ts'
import { ClientProcess, type GroupContext, Slots } from './client-process.ts'
import { Deliveries } from './deliveries.ts'
import { deadLetterTopic, type QueuePlan, sessionMs, topicOfQueue } from './plans.ts'

/** With these configs the queue is full for much of a run, and retention soon deletes its finished jobs. */
const smallQueueConfigs = { 'retention.bytes': '6000', 'retention.ms': '500' }

const skewPatienceMs = 15_000

const isFull = (error: unknown): boolean => error instanceof KafkaError && error.code === 'POLICY_VIOLATION'

export class QueueWorkload implements Workload {
  readonly #context: GroupContext
  readonly #cluster: Cluster
  readonly #plan: QueuePlan
  readonly #topic: string
  readonly #groupId: string
  readonly #slots: Slots
  readonly #deliveries: Deliveries
  readonly #stopWatching: () => void
  readonly #jobs: Jobs | null
  /** The jobs outside transactions that were acknowledged, and that no later job replaces in a compacted topic. */
  #sent: {
    readonly name: string
    readonly partition: number
    readonly offset: number
    readonly atMs: number
  }[] = []
  /** Values. */
  readonly #handled = new Set<string>()
  readonly #aborted: string[] = []
  /**
   * When a handler has first accepted each record, or rejected it in a group without dead letters. By partition, offset
   * and value.
   */
  readonly #finished = new Map<string, number>()
  #hasSentLastJobs = false
  #areAllDue = false
  /** When the final check moves the clocks past their jumps; null before its first attempt. */
  #skewEndMs: number | null = null
  #isRestored = false
  #isDrained = false

  constructor(context: GroupContext, cluster: Cluster, plan: QueuePlan) {
    this.#context = context
    this.#cluster = cluster
    this.#plan = plan
    this.#topic = topicOfQueue(plan)
    this.#groupId = this.#isDeclared ? this.#topic : 'workers'
    this.#slots = new Slots(context)
    this.#deliveries = new Deliveries(context, plan.deliveryLimit)
    this.#stopWatching = this.#deliveries.watchLeaders()
    this.#jobs = plan.jobs === undefined ? null : new Jobs(context, cluster, plan, plan.jobs)
    // A producer continues its sequence in the new topic, which looks like a gap there.
    if (plan.hazards.includes('recreation'))
      for (const index of this.#indexes) context.recorder.refusedForGood.add(`${this.#topic}-${index}`)
  }

  /** librdkafka waits half a second at each idle leader, so it may finish only two jobs a second. */
  get checkTimeoutMs(): number | undefined {
    return this.#plan.jobs?.libraries?.includes('librdkafka') === true ? 120_000 : undefined
  }

  get #isDeclared(): boolean {
    return this.#plan.jobs?.isDeclared === true
  }

  get #indexes(): number[] {
    return [...Array(this.#plan.partitions).keys()]
  }

  /** The group's configs come first, so that a broker that knows the topic knows them too. */
  async createTopic(): Promise<string | null> {
    if (this.#context.plan.startsAtPreviousLevel) return await this.#createTopic()
    const problem = await this.#withClient('configurer of the queue', async (client) => {
      const refusal = this.#jobs && (await this.#jobs.createDeadLetterTopic())
      if (refusal !== null) return refusal
      await client.admin().alterConfigs(
        { type: 'group', name: this.#groupId },
        {
          'share.auto.offset.reset': 'earliest',
          'share.isolation.level': this.#plan.isReadCommitted ? 'read_committed' : 'read_uncommitted',
          'share.delivery.count.limit': String(this.#plan.deliveryLimit),
          ...this.#jobs?.groupConfigs,
        },
      )
      return null
    })
    return problem ?? (await this.#createTopic())
  }

  async #createTopic(): Promise<string | null> {
    const { partitions, replicas, hazards } = this.#plan
    const [isCompacted, hasRetention] = [hazards.includes('compaction'), hazards.includes('retention')]
    const configs = {
      'segment.bytes': '1024',
      ...(isCompacted && {
        'cleanup.policy': hasRetention ? 'compact,delete' : 'compact',
        'min.cleanable.dirty.ratio': '0',
        'delete.retention.ms': '50',
      }),
      ...(hasRetention && { 'retention.bytes': '1500' }),
    }
    if (this.#isDeclared) return await this.#declare({ ...configs, ...(hasRetention && smallQueueConfigs) })
    const client = new ClusterClient(this.#context, 'creator of the queue')
    const problem = await createTopic(client, {
      name: this.#topic,
      numPartitions: partitions,
      replicationFactor: replicas,
      assignments: [],
      configs: Object.entries(tieredConfigs(this.#context.plan, configs)).map(([name, value]) => ({
        name,
        value,
      })),
    })
    client.close()
    return problem
  }

  #declare(configs: Record<string, string>): Promise<string | null> {
    const { partitions, replicas, deliveryLimit: attempts } = this.#plan
    // A restored backup has one replica, and `createQueue` rejects any other replication factor.
    const replicationFactor = this.#isRestored ? undefined : replicas
    return this.#withClient('creator of the queue', async (client) => {
      const admin = client.admin()
      await admin.createQueue(this.#topic, { partitions, replicationFactor, attempts, deadLetterTopic })
      await admin.alterConfigs(
        { type: 'topic', name: this.#topic },
        tieredConfigs(this.#context.plan, configs),
      )
      return null
    })
  }

  start(): Promise<void>[] {
    const { workers, hazards, jobs } = this.#plan
    return [
      ...Array.from({ length: workers }, async (_, i) => {
        if (jobs !== undefined) await sleep(this.#context, jobs.workersAfterMs)
        await this.#slots.run(`worker-${i}`, 2 * sessionMs, (name) => this.#startWorker(name))
      }),
      ...this.startProducers(),
      ...(hazards.includes('recreation') ? [this.#recreate()] : []),
    ]
  }

  startProducers(): Promise<void>[] {
    return [this.#produce(), ...(this.#plan.hazards.includes('transactions') ? [this.#transact()] : [])]
  }

  /** Restarts the workers after a restore. They have to finish again what they have finished since the copy. */
  rollBack(rollback: Rollback): void {
    this.#isRestored = true
    this.#slots.killAll()
    this.#jobs?.deadLetters?.checkAccepted(this.#deliveries)
    this.#jobs?.rollBack(rollback)
    this.#deliveries.forgetSince(rollback.earliestMs)
    this.#sent = this.#sent.filter(({ atMs }) => atMs < rollback.earliestMs)
    for (const [record, atMs] of this.#finished) if (atMs > rollback.latestMs) this.#finished.delete(record)
  }

  #startWorker(name: string): ClientProcess {
    const context = this.#context
    const random = context.random.fork(`${name} choices`)
    const process = new ClientProcess(context, name, this.#deliveries.tapsOf(name))
    const options = { concurrency: pick([1, 4, 16], random), retryDelayMs: pick([0, 100], random) }
    // Until the level is finalized each worker fails, and its slot starts the next.
    const start = context.plan.startsAtPreviousLevel ? ({ from: 'beginning' } as const) : {}
    const handle = async ({ partition, offset, value }: JobRecord): Promise<void> => {
      const text = value === null ? '' : textOf(value)
      this.#handled.add(text)
      if (!context.isStopping) await sleep(process, random.chance(0.05) ? 1.5 * sessionMs : random.below(30))
      // Every tenth job always fails, and reaches the delivery limit.
      if (text.endsWith('0') || random.chance(0.2)) throw new Error('the job has failed')
      const [record, isRejected] = [`${partition} ${offset} ${text}`, random.chance(0.1)]
      const needsDeadLetter = isRejected && this.#jobs?.deadLetters != null
      if (!needsDeadLetter && !this.#finished.has(record))
        this.#finished.set(record, context.clock.monotonic())
      if (isRejected) throw new RejectRecord()
    }
    const [groupId, topic] = [this.#groupId, this.#topic]
    const library = pick(this.#plan.jobs?.libraries ?? (['lograft'] as const), random.fork('library'))
    if (library === 'lograft') {
      const worker = process.client.shareConsumer({
        groupId,
        topics: [topic],
        discardFailed: true,
        ...options,
        ...start,
      })
      void worker.run(handle).catch((error: unknown) => process.fail(error))
    } else {
      const pollRecords = options.concurrency
      new KafkaMember(context, process, { library, groupId, topic, pollRecords, handle }).start()
    }
    return process
  }

  #nextJob(random: Context['random']) {
    const name = this.#context.nextValue()
    const key = random.chance(0.5) ? name : `key-${random.below(4)}`
    const value = name.padEnd(random.below(200), '.')
    const headers = this.#jobs?.headersOf(name, random) ?? {}
    return {
      name,
      record: { topic: this.#topic, partition: pick(this.#indexes, random), key, value, headers },
    }
  }

  async #produce(): Promise<void> {
    const context = this.#context
    const random = context.random.fork('jobs')
    const client = clientOf(context, 'producer of jobs')
    const compression = this.#plan.jobs?.codec ?? 'none'
    // After a deletion it would create the topic with one partition.
    const producer = client.producer({ deliveryTimeoutMs: 8000, createTopics: false, compression })
    while (!context.isStopping) {
      for (let left = 1 + random.below(5); left > 0; left--) {
        const { name, record } = this.#nextJob(random)
        const sent = ({ offset }: { readonly offset: number }): void => {
          if (record.key === name)
            this.#sent.push({ name, partition: record.partition, offset, atMs: context.clock.monotonic() })
        }
        void producer.send(record).then(sent, (error: unknown) => {
          if (isFull(error)) context.recorder.count('job refused by a full queue')
        })
      }
      await sleep(context, random.below(200))
    }
    await client.close({ timeoutMs: 1000 }).catch(() => {})
  }

  #transact(): Promise<void> {
    const random = this.#context.random.fork('transactional jobs')
    return writeTransactions(this.#context, 'job-transactions', async (transaction) => {
      const jobs = Array.from({ length: 1 + random.below(3) }, () => this.#nextJob(random))
      await Promise.all(jobs.map(({ record }) => transaction.send(record).catch(() => {})))
      return (outcome) => {
        if (outcome === 'fail') this.#aborted.push(...jobs.map(({ name }) => name))
      }
    })
  }

  async #recreate(): Promise<void> {
    const context = this.#context
    const random = context.random.fork('recreations of the queue')
    const operator = new Operator(context, 'recreator of the queue')
    for (;;) {
      await sleep(context, random.below(2000))
      if (context.isStopping) return
      await operator.deleteTopic(this.#topic)
      while ((await this.#createTopic()) !== null) await sleep(context, 100)
    }
  }

  async check(): Promise<string | null> {
    // A deletion that timed out may have taken effect after the last creation.
    const problem =
      (await this.#createTopic()) ??
      (await this.#withClient('checker of the queue', (client) => this.#backlog(client)))
    if (problem !== null) return problem
    this.#isDrained = true
    this.#slots.close()
    this.#jobs?.deadLetters?.checkAccepted(this.#deliveries)
    if (!this.#plan.isReadCommitted) return null
    for (const name of this.#aborted)
      if (this.#jobs?.isDelayed(name)) this.#context.recorder.count('delayed job aborted')
    const aborted = this.#aborted.find((value) => this.#handled.has(value))
    if (aborted !== undefined) this.#context.recorder.violate(`queue-aborted: a handler got ${aborted}`)
    return null
  }

  async #backlog(client: Client): Promise<string | null> {
    const topic = this.#topic
    // These make the workers fetch from each partition after the restart of all brokers.
    if (!this.#hasSentLastJobs) {
      const jobs = this.#indexes.map((partition) => ({ topic, partition, key: 'last', value: 'last' }))
      if (!this.#areAllDue) this.#jobs?.makeAllDue()
      this.#areAllDue = true
      // A queue created by `admin.createQueue` rejects new jobs while it is full. For such a queue, set the flag only
      // after the send succeeds, so that the next call of this method sends the jobs again.
      this.#hasSentLastJobs = !this.#isDeclared
      await client.producer({ deliveryTimeoutMs: 8000 }).sendAll(jobs)
      this.#hasSentLastJobs = true
    }
    if (this.#jobs === null) this.#outwaitSkew()
    const admin = client.admin()
    const offsets = await admin.groupOffsets(await admin.describeGroup(this.#groupId))
    for (const partition of this.#indexes) {
      const bounds = await boundsOf(this.#context, { topic, partition })
      if (typeof bounds === 'string') return bounds
      const start = offsets.find((row) => row.partition === partition)?.committed
      if (start !== bounds.end) return `queue-stuck: ${topic}-${partition} is at ${start} of ${bounds.end}`
    }
    await this.#jobs?.deadLetters?.read(client)
    return null
  }

  /** The leader's clock decides when a retry is due, so a jump can delay one by the whole skew (share-groups.md). */
  #outwaitSkew(): void {
    const { clock, plan } = this.#context
    this.#skewEndMs ??= clock.monotonic() + skewPatienceMs
    if (clock.monotonic() < this.#skewEndMs) return
    this.#skewEndMs = Infinity
    for (const machine of this.#cluster.machines) machine.jumpClock(clockSkewMs(plan))
  }

  *anomaliesOf(replica: ReplicaView): Generator<string> {
    const { topic, topicId, partition, records } = replica
    const { hazards } = this.#plan
    if (topic !== this.#topic || !this.#isDrained) return
    // The leader may have compacted more than this replica.
    const latest = [...new Map(records.map((record) => [record.key, record])).values()]
    for (const record of hazards.includes('compaction') ? latest : records) {
      if (!this.#hasEnded(replica, record))
        yield `queue-lost: ${topicId}-${partition} offset ${record.offset} (${record.value})`
    }
    if (this.#isDeclared && !hazards.includes('recreation')) yield* this.#deletedJobsOf(replica)
    // In other runs the clocks may jump beyond the default retention.
    if (this.#jobs === null || hazards.includes('retention') || hazards.includes('recreation')) return
    const values = new Set(records.map(({ value }) => value))
    for (const job of this.#sent)
      if (job.partition === partition && !values.has(job.name)) yield `queue-missing: ${job.name}`
  }

  *#deletedJobsOf(replica: ReplicaView): Generator<string> {
    const firstOffset = replica.records[0]?.offset ?? Infinity
    for (const { name, partition, offset } of this.#sent) {
      if (partition !== replica.partition || offset >= firstOffset) continue
      this.#context.recorder.count('finished job deleted from a declared queue')
      const hasDeadLetter = this.#jobs?.deadLetters?.has(replica, { offset, value: name }) === true
      if (!hasDeadLetter && !this.#finished.has(`${partition} ${offset} ${name}`))
        yield `queue-deleted: ${name}, offset ${offset} of ${replica.topic}-${partition}`
    }
  }

  #hasEnded(replica: ReplicaView, record: ViewedRecord): boolean {
    const [name, { offset, value }] = [`${replica.topicId}-${replica.partition}`, record]
    if (
      this.#finished.has(`${replica.partition} ${offset} ${value}`) ||
      this.#deliveries.isRemoved(name, offset)
    )
      return true
    return this.#jobs?.deadLetters?.has(replica, record) ?? this.#deliveries.mayBeAtLimit(name, offset)
  }

  end(): void {
    this.#slots.close()
    this.#jobs?.end()
    this.#stopWatching()
  }

  /** Resolves with the error if `use` fails. */
  async #withClient(name: string, use: (client: Client) => Promise<string | null>): Promise<string | null> {
    const client = clientOf(this.#context, name)
    const problem = await use(client).catch(String)
    await client.close({ timeoutMs: 500 }).catch(() => {})
    return problem
  }
}
