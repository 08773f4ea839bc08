/** A transactional producer for workloads whose subject is another feature. */
import { ProducerFenced, TransactionAborted } from '../../../client/base/errors.ts'
import type { Transaction } from '../../../client/transactions/transaction.ts'
import type { Outcome } from '../checker/history.ts'
import { type Context, sleep } from '../context.ts'
import { clientOf } from './producers.ts'

/** Sends the records of one transaction. Resolves with the function that is told its outcome. */
type Fill = (transaction: Transaction) => Promise<(outcome: Outcome) => void>

/** Commits, aborts and abandons transactions until the workloads end. */
export async function writeTransactions(
  context: Context,
  transactionalId: string,
  fill: Fill,
  transactionTimeoutMs = 3000,
): Promise<void> {
  const random = context.random.fork(`${transactionalId} decisions`)
  for (let start = 1; !context.isStopping; start++) {
    const client = clientOf(context, `${transactionalId}.${start}`)
    const producer = client.producer({
      transactionalId,
      transactionTimeoutMs,
      lingerMs: 0,
      createTopics: false,
    })
    try {
      await producer.initTransactions()
      for (let isAlive = true; isAlive && !context.isStopping;) {
        const transaction = producer.transaction()
        const end = await fill(transaction)
        // An outage that begins while the transaction is open separates its records from its marker.
        await sleep(context, random.below(80) * (context.plan.clients.slowdown ?? 1))
        const decision = random.below(20)
        const outcome = decision < 11 ? await commit(transaction) : 'fail'
        end(outcome)
        context.recorder.trace(`${transactionalId} transaction ${outcome}`)
        isAlive = outcome !== 'info' && decision < 19
        if (isAlive && decision >= 11) await transaction.abort()
      }
    } catch (error) {
      context.recorder.count(`transactional writer ${(error as { code?: string }).code ?? String(error)}`)
    }
    // Its connections are cut, so that it cannot abort its transaction.
    void client.close({ timeoutMs: 0 }).catch(() => {})
    await sleep(context, random.below(300))
  }
}

function commit(transaction: Transaction): Promise<Outcome> {
  return transaction.commit().then(
    () => 'ok',
    (error: unknown) =>
      error instanceof ProducerFenced || error instanceof TransactionAborted ? 'fail' : 'info',
  )
}
