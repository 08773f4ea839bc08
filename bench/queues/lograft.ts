/** A queue in lograft: a topic and a share group, with default settings. */

import { sumOf } from '../../src/base/sum.ts'
import type { Options } from '../benchmark.ts'
import { Client } from '../bundled-client.ts'
import { type Cluster, quietLogger, startLograft } from '../clusters.ts'
import type { Job, JobQueue, QueueProduct } from './job-queue.ts'

export const lograftOf = (options: Options): QueueProduct => ({
  name: 'lograft',
  async start() {
    const cluster = await startLograft(1, options)
    return {
      createQueue: (name, partitions = 1) => createQueue(cluster, name, partitions),
      [Symbol.asyncDispose]: () => cluster.close(),
    }
  },
})

const jobIn = ({ value }: { value: Buffer | null }) => JSON.parse(String(value)) as Job

async function createQueue(
  { bootstrap, pids }: Cluster,
  topic: string,
  partitions: number,
): Promise<JobQueue> {
  const client = new Client({ bootstrap, logger: quietLogger })
  const [admin, producer] = [client.admin(), client.producer()]
  await admin.createTopics([{ name: topic, partitions, replicationFactor: pids.length }])
  const recordOf = (job: Job) => ({
    topic,
    value: JSON.stringify(job),
    ...(job.dueMs > 0 && { deliverAt: job.dueMs }),
  })
  return {
    add: (job) => producer.send(recordOf(job)),
    addBulk: (jobs) => producer.sendAll(jobs.map(recordOf)),
    startWorker(concurrency, listener) {
      client
        .shareConsumer({
          groupId: topic,
          topics: [topic],
          from: 'beginning',
          discardFailed: true,
          concurrency,
          onAcknowledgement({ record, outcome, cause, error }) {
            if (error === null && outcome === 'accepted') listener.confirmed(jobIn(record))
            else listener.failed(error ?? cause ?? new Error(`offset ${record.offset} was ${outcome}`))
          },
        })
        .run(async (record) => listener.started(jobIn(record)))
        .catch((error: unknown) => listener.failed(error))
    },
    countUnfinished: async () =>
      sumOf(await admin.groupOffsets(await admin.describeGroup(topic)), ({ lag }) => lag),
    close: () => client.close(),
  }
}
