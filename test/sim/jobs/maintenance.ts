/**
 * A queue with healthy, slow jobs under planned maintenance: transfers of leadership, rolling restarts, an upgrade,
 * reset connections, and workers that are replaced gracefully. One job may crash every worker that runs it.
 *
 * - job-started-twice: a healthy job starts again, although it had a lease and its worker has not crashed
 * - healthy-dead-letter: a job other than the crashing one has a dead letter
 * - crashing-job-kept: the crashing job has no dead letter that says why
 * - worker-idle: a worker has run nothing for `idleMsMax`, while a job that nobody has started was ready all that time
 * - job-stuck: a healthy job has not run to its end
 */
import type { Client } from '../../../client/client.ts'
import type { RecordLock, ShareHandler } from '../../../client/share/record-lock.ts'
import { Delivery } from '../../../src/broker/share/delivery.ts'
import { deadLetterHeaderKey } from '../../../src/protocol/dead-letter-headers.ts'
import { method, together } from '../bugs/patch.ts'
import { ClusterClient } from '../cluster-client.ts'
import { pick, sleep } from '../context.ts'
import { ClientProcess, type GroupContext } from '../groups/client-process.ts'
import { deadLetterTopic, jobsTopic, type QueuePlan } from '../groups/plans.ts'
import { Upgrades } from '../upgrades.ts'
import { createTopic } from '../workloads/probes.ts'
import { clientOf } from '../workloads/producers.ts'
import type { Workload } from '../workloads/workload.ts'

export interface MaintenancePlan {
  readonly concurrency: number
  readonly hasCrashingJob: boolean
  /** Otherwise the broker writes the dead letters. */
  readonly hasOwnDeadLetters: boolean
  /** How often each worker is closed and replaced; Infinity for never. */
  readonly replacedEveryMs: number
}

const groupId = 'workers'
const crashingJob = 'crashing'
const leaseMs = 2000
/** The lease of a crashed worker, and the failover of a restarting broker with the clients' backoff. */
const idleMsMax = leaseMs + 2000
/** How long all workers may take to learn of a finalized level: each of their sessions needs one fetch. */
const upgradeMs = 3000
const drainMsMax = 60_000

interface Worker {
  readonly process: ClientProcess
  running: number
  /** When it has started, or last run a job. Times are monotonic. */
  busyMs: number
  state: 'running' | 'closing' | 'crashed'
}

interface Job {
  /** Infinity until its producer has the acknowledgement. */
  readyMs: number
  lastRun: { readonly worker: Worker; readonly mayRepeat: boolean } | null
  isDone: boolean
}

export class MaintenanceWorkload implements Workload {
  readonly #context: GroupContext
  readonly #queue: QueuePlan
  readonly #plan: MaintenancePlan
  readonly #jobs = new Map<string, Job>()
  readonly #workers: Worker[] = []
  /** From this time on, every lock must be a lease. */
  #leasesFromMs: number
  #isOver = false
  readonly #stopWatching: () => void

  constructor(context: GroupContext, queue: QueuePlan, plan: MaintenancePlan) {
    this.#context = context
    this.#queue = queue
    this.#plan = plan
    this.#leasesFromMs = context.plan.startsAtPreviousLevel ? Infinity : 0
    const finalized = (): void => {
      this.#leasesFromMs = context.clock.monotonic() + upgradeMs
    }
    this.#stopWatching = together(
      method(Upgrades.prototype, 'finalize', (original) => {
        return async function (this: Upgrades) {
          await original.call(this)
          if (this.isAtNewestLevel) finalized()
        }
      }),
      method(Delivery.prototype, 'claimLeases', (original) => {
        return async function (this: Delivery, ...[session, offsets]: Parameters<Delivery['claimLeases']>) {
          const lost = await original.call(this, session, offsets)
          if (lost.length < offsets.length) context.recorder.count('lease claimed')
          return lost
        }
      }),
    )()
  }

  async createTopic(): Promise<string | null> {
    const { partitions, replicas: replicationFactor, deliveryLimit } = this.#queue
    const creator = new ClusterClient(this.#context, 'creator of the queue')
    const topic = { numPartitions: partitions, replicationFactor, assignments: [] as [], configs: [] }
    const consent = { name: 'errors.deadletterqueue.group.enable', value: 'true' }
    const problem =
      (await createTopic(creator, {
        ...topic,
        name: deadLetterTopic,
        numPartitions: 1,
        configs: [consent],
      })) ?? (await createTopic(creator, { ...topic, name: jobsTopic }))
    creator.close()
    const configs = {
      'share.auto.offset.reset': 'earliest',
      'share.delivery.count.limit': String(deliveryLimit),
      'share.record.lock.duration.ms': String(leaseMs),
      'errors.deadletterqueue.topic.name': deadLetterTopic,
      'errors.deadletterqueue.copy.record.enable': 'true',
    }
    return (
      problem ??
      (await this.#withClient('configurer of the queue', async (client) => {
        await client.admin().alterConfigs({ type: 'group', name: groupId }, configs)
        return null
      }))
    )
  }

  /** The producer's promise includes the draining of the queue, so that the unplanned restart of all brokers follows it. */
  start(): Promise<void>[] {
    for (let slot = 0; slot < this.#queue.workers; slot++) void this.#supervise(`worker-${slot}`)
    void this.#watch()
    return [this.#produce().then(() => this.#drain())]
  }

  /** Sends bursts to one partition each, as a sticky producer does. */
  async #produce(): Promise<void> {
    const context = this.#context
    const random = context.random.fork('jobs')
    const client = clientOf(context, 'producer of jobs')
    const producer = client.producer({ deliveryTimeoutMs: 8000 })
    const handlers = this.#queue.workers * this.#plan.concurrency
    for (let burst = 0; !context.isStopping; burst++) {
      const partition = random.below(this.#queue.partitions)
      const names = Array.from({ length: 4 * handlers }, () => context.nextValue())
      const values = burst === 1 && this.#plan.hasCrashingJob ? names.toSpliced(2, 0, crashingJob) : names
      const jobs = names.map((name): Job => {
        const job = { readyMs: Infinity, lastRun: null, isDone: false }
        this.#jobs.set(name, job)
        return job
      })
      await producer.sendAll(values.map((value) => ({ topic: jobsTopic, partition, value })))
      for (const job of jobs) job.readyMs = context.clock.monotonic()
      await sleep(context, 2500)
    }
    await client.close({ timeoutMs: 1000 }).catch(() => {})
  }

  async #drain(): Promise<void> {
    const { clock, recorder } = this.#context
    const deadline = clock.monotonic() + drainMsMax
    let problem: string | null
    do {
      await sleep(this.#context, 500)
      problem = await this.#withClient('watcher of the queue', async (client) => {
        const [counts] = (await client.admin().jobCounts(groupId)).topics
        const isDrained =
          counts?.incomplete.length === 0 && counts.ready + counts.delayed + counts.active === 0
        return isDrained ? null : JSON.stringify(counts)
      })
    } while (problem !== null && clock.monotonic() < deadline)
    if (problem !== null) recorder.violate(`job-stuck: ${problem}`)
    this.#stopWorkers()
  }

  async #supervise(slot: string): Promise<void> {
    const context = this.#context
    const random = context.random.fork(`${slot} fates`)
    while (!this.#isOver) {
      const worker = this.#startWorker(`${slot}.${this.#workers.length}`)
      const { process } = worker
      const replacedMs = context.clock.monotonic() + this.#plan.replacedEveryMs * (0.5 + random.float())
      while (!process.hasEnded) {
        await sleep(context, 100)
        if (worker.state !== 'running' || context.isStopping || context.clock.monotonic() < replacedMs)
          continue
        worker.state = 'closing'
        context.recorder.count('worker replaced gracefully')
        void process.client.close().finally(() => process.end('kill'))
      }
    }
  }

  #startWorker(name: string): Worker {
    const context = this.#context
    const { clock, recorder } = context
    const { concurrency, hasOwnDeadLetters } = this.#plan
    const random = context.random.fork(`${name} choices`)
    const process = new ClientProcess(context, name, [])
    const worker: Worker = { process, running: 0, busyMs: clock.monotonic(), state: 'running' }
    this.#workers.push(worker)
    const handle: ShareHandler = async ({ value }, lock) => {
      const job = this.#jobs.get(String(value))
      worker.running++
      if (job === undefined) {
        if (random.chance(0.5)) await sleep(process, 50)
        recorder.count('worker crashed by a job')
        worker.state = 'crashed'
        // The rest of this turn must not reach a broker.
        process.end('kill')
        await new Promise(() => {})
        return
      }
      this.#started(String(value), job, worker, (lock as RecordLock).lease !== null)
      await sleep(process, pick([5, 300, 600, 600, leaseMs + 500], random))
      job.isDone = true
      worker.running--
      worker.busyMs = clock.monotonic()
    }
    const options = { groupId, topics: [jobsTopic], concurrency, closeTimeoutMs: Infinity }
    void process.client
      .shareConsumer({ ...options, ...(hasOwnDeadLetters && { deadLetter: { topic: deadLetterTopic } }) })
      .run(handle)
      .catch((error: unknown) => process.fail(error))
    return worker
  }

  #started(name: string, job: Job, worker: Worker, isLease: boolean): void {
    const { clock, recorder } = this.#context
    const { lastRun } = job
    // A killed process finishes its turn.
    if (worker.state === 'crashed') return
    recorder.trace(`${worker.process.name} starts ${name}`)
    if (lastRun !== null && !lastRun.mayRepeat && lastRun.worker.state !== 'crashed')
      recorder.violate(
        `job-started-twice: ${name} in ${lastRun.worker.process.name} and ${worker.process.name}`,
      )
    if (isLease && this.#context.plan.startsAtPreviousLevel) recorder.count('job leased after an upgrade')
    job.lastRun = { worker, mayRepeat: !isLease && clock.monotonic() < this.#leasesFromMs }
  }

  async #watch(): Promise<void> {
    const { clock, recorder } = this.#context
    while (!this.#isOver) {
      const sinceMs = clock.monotonic() - idleMsMax
      const idle = this.#workers.find(
        ({ process, state, running, busyMs }) =>
          !process.hasEnded && state === 'running' && running === 0 && busyMs < sinceMs,
      )
      const [name] =
        [...this.#jobs].find(([, { readyMs, lastRun }]) => lastRun === null && readyMs < sinceMs) ?? []
      if (idle !== undefined && name !== undefined)
        return recorder.violate(`worker-idle: ${idle.process.name} beside ${name}`)
      await sleep(this.#context, 100)
    }
  }

  check(): Promise<string | null> {
    const { recorder } = this.#context
    return this.#withClient('checker of the queue', async (client) => {
      let isCrashExplained = false
      const options = { topics: [deadLetterTopic], from: 'beginning', stopAtEnd: true } as const
      for await (const { value, headers } of client.consumer(options)) {
        const reason = String(headers.find(({ key }) => key === deadLetterHeaderKey('message'))?.value)
        if (String(value) === crashingJob) isCrashExplained ||= reason.includes('crashed')
        else recorder.violate(`healthy-dead-letter: ${value}: ${reason}`)
      }
      if (isCrashExplained) recorder.count('dead letter of a crashing job')
      else if (this.#plan.hasCrashingJob)
        recorder.violate('crashing-job-kept: it has no dead letter with its reason')
      for (const [name, { isDone }] of this.#jobs)
        if (!isDone) recorder.violate(`job-stuck: ${name} has not finished`)
      return null
    })
  }

  end(): void {
    this.#stopWorkers()
    this.#stopWatching()
  }

  #stopWorkers(): void {
    this.#isOver = true
    for (const { process } of this.#workers) process.end('kill')
  }

  /** Resolves with the error if `use` fails. */
  async #withClient(name: string, use: (client: Client) => Promise<string | null>): Promise<string | null> {
    const client = clientOf(this.#context, name)
    const problem = await use(client).catch(String)
    await client.close({ timeoutMs: 500 }).catch(() => {})
    return problem
  }
}
