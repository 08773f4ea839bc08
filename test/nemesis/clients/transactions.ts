/** The transactional clients of the simulation, against real brokers. */
import { ClientClosed } from '../../../client/base/errors.ts'
import { Client } from '../../../client/client.ts'
import { errorName } from '../../../src/base/error-codes.ts'
import { ListOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { type TransactionContext, TransactionWorkload } from '../../sim/workloads/transactions.ts'
import { randomFor } from '../../support/random.ts'
import { until } from '../../support/until.ts'
import { type Context, sleep } from '../context.ts'

const listVersion = 6
const decidedTimeoutMs = 60_000
const random = randomFor('transactions')

export class TransactionalClients {
  readonly #context: Context
  readonly #workload: TransactionWorkload

  constructor(context: Context) {
    this.#context = context
    const replicas = Math.min(3, context.cluster.nodes.length)
    const plan = { producers: 4, transactionalIds: 3, consumers: 2, partitions: 4, replicas }
    this.#workload = new TransactionWorkload(contextOf(context), plan)
  }

  /** Creates the topic and starts the clients. */
  async run(): Promise<void> {
    while (!this.#context.isStopping && (await this.#workload.createTopic()) !== null) await sleep(100)
    await Promise.all(this.#workload.start())
  }

  /** Reports what consumers must not see, once all transactions are decided. */
  async check(): Promise<void> {
    let problem: string | null = ''
    const isChecked = async (): Promise<boolean> => {
      problem = await this.#workload.check()
      return problem === null
    }
    await until(() => `all transactions are decided and read: ${problem}`, isChecked, decidedTimeoutMs)
  }
}

function contextOf(context: Context): TransactionContext {
  const { cluster, recording } = context
  return {
    get isStopping() {
      return context.isStopping
    },
    client: (clientId) => new Client({ bootstrap: cluster.bootstrap, clientId }),
    random: () => random,
    sleep,
    async endOffset(topic, partition, isolationLevel) {
      const client = cluster.client('ends of transactions')
      try {
        const { leader } = await client.metadata.leader(topic, partition)
        const partitions = [{ partitionIndex: partition, currentLeaderEpoch: -1, timestamp: -1 }]
        const request = { replicaId: -1, isolationLevel, topics: [{ name: topic, partitions }] }
        const answer = await client.request(leader, ListOffsets, request, { maxVersion: listVersion })
        const row = answer.topics[0]?.partitions[0]
        return row?.errorCode === 0 ? row.offset : errorName(row?.errorCode ?? -1)
      } catch (error) {
        return String(error)
      } finally {
        client.scope.cancel(new ClientClosed('ends of transactions'))
      }
    },
    count: () => {},
    trace: () => {},
    violate: (what) => recording.violate(what),
  }
}
