/**
 * Simulates workers that drain a queue on a healthy cluster. The queue has as many partitions as workers, and each
 * partition has a different leader. A worker uses lograft's client or imitates one of Kafka's consumers. Either all
 * partitions have jobs, or only one does. A run can fail in two ways:
 *
 * - job-repeated: a job runs twice. Running the jobs of one fetch response takes two thirds of the lock duration. So if
 *   a worker holds two responses at once, some locks expire and those jobs are delivered again. A response
 *   that exceeds a poll, because it has the rest of one batch and all of the next, is exempt (docs/reference/share-groups.md).
 * - backlog-slow: draining the queue takes more than twice the time that one worker needs to drain one partition.
 */
import type { Client } from '../../../client/client.ts'
import { sleep } from '../context.ts'
import { ClientProcess, type GroupContext } from '../groups/client-process.ts'
import { jobsTopic, type QueuePlan, sessionMs } from '../groups/plans.ts'
import { clientOf } from '../workloads/producers.ts'
import type { Workload } from '../workloads/workload.ts'
import { type JobRecord, KafkaMember } from './kafka-member.ts'
import type { BacklogPlan } from './plan.ts'

const javaPollRecords = 10
const jobMs = (2 / 3) * (sessionMs / javaPollRecords)
const jobsPerPartition = 3 * javaPollRecords
const drainMsMax = 2 * jobsPerPartition * jobMs + sessionMs
/** By this time, every worker has joined and has learned its final assignment. */
const joinMs = 2 * sessionMs
/** The backoff is short, so that the test sees the redelivery of a job with an expired lock before the run ends. */
const backoffMs = 10

export class BacklogWorkload implements Workload {
  readonly #context: GroupContext
  readonly #queue: QueuePlan
  readonly #plan: BacklogPlan
  readonly #processes: ClientProcess[] = []
  readonly #started = new Set<string>()
  readonly #mayExpire = new Set<string>()
  #finished = 0

  constructor(context: GroupContext, queue: QueuePlan, plan: BacklogPlan) {
    this.#context = context
    this.#queue = queue
    this.#plan = plan
  }

  createTopic(): Promise<string | null> {
    const { partitions, replicas: replicationFactor } = this.#queue
    return this.#withClient('creator of the queue', (client) =>
      client.admin().createQueue(jobsTopic, { partitions, replicationFactor, backoffMs }),
    ).then(() => null, String)
  }

  start(): Promise<void>[] {
    for (const [at, library] of this.#plan.libraries.entries()) {
      const process = new ClientProcess(this.#context, `worker-${at}`, [])
      this.#processes.push(process)
      const handle = (job: JobRecord) => this.#run(process, job)
      if (library === 'lograft') {
        const worker = process.client.shareConsumer({ groupId: jobsTopic, topics: [jobsTopic] })
        void worker.run(handle).catch((error: unknown) => process.fail(error))
      } else {
        const pollRecords = library === 'java' ? javaPollRecords : 1
        const options = { library, groupId: jobsTopic, topic: jobsTopic, pollRecords, handle }
        new KafkaMember(this.#context, process, options).start()
      }
    }
    return [this.#drain().finally(() => this.end())]
  }

  async #run(process: ClientProcess, { partition, offset, responseRecords = 0 }: JobRecord): Promise<void> {
    const job = `${jobsTopic}-${partition} offset ${offset}`
    const isRepeated = this.#started.has(job)
    if (isRepeated && !this.#mayExpire.has(job))
      this.#context.recorder.violate(`job-repeated: ${process.name} runs ${job} again`)
    this.#started.add(job)
    if (responseRecords > javaPollRecords) this.#mayExpire.add(job)
    await sleep(process, jobMs)
    if (!isRepeated) this.#finished++
  }

  async #drain(): Promise<void> {
    const context = this.#context
    const { isSkewed } = this.#plan
    await sleep(context, joinMs)
    const busy = isSkewed ? 1 : this.#queue.partitions
    await this.#withClient('producer of jobs', async (client) => {
      const producer = client.producer({ deliveryTimeoutMs: 8000 })
      // The Java consumer always fetches whole batches, so give each batch the size of one poll.
      for (let sent = 0; sent < jobsPerPartition; sent += javaPollRecords) {
        const length = busy * javaPollRecords
        await producer.sendAll(
          Array.from({ length }, (_, n) => ({ topic: jobsTopic, partition: n % busy, value: 'job' })),
        )
      }
    })
    await sleep(context, drainMsMax)
    const total = busy * jobsPerPartition
    if (this.#finished < total)
      context.recorder.violate(`backlog-slow: ${this.#finished} of ${total} jobs after ${drainMsMax} ms`)
    context.recorder.count(`${isSkewed ? 'skewed' : 'even'} backlog drained`)
  }

  /** Nothing is left to check, because the checks run while the workers are running. */
  async check(): Promise<string | null> {
    return null
  }

  end(): void {
    for (const process of this.#processes) process.end('kill')
  }

  async #withClient(name: string, use: (client: Client) => Promise<unknown>): Promise<void> {
    const client = clientOf(this.#context, name)
    try {
      await use(client)
    } finally {
      await client.close({ timeoutMs: 500 }).catch(() => {})
    }
  }
}
