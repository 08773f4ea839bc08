/** DescribeTransactions. */

import { errorCode } from '../../base/error-codes.ts'
import { DescribeTransactions } from '../../protocol/apis/describe-transactions.ts'
import type { ResponseInput } from '../../protocol/notation.ts'
import { handler, type RequestContext } from '../handler.ts'
import { describeParts } from '../repeated-parts.ts'
import { describeTransactionsAccess, undescribedTransaction } from './access.ts'
import { askTransactionCoordinator } from './transaction-coordinator.ts'

type Described = ResponseInput<typeof DescribeTransactions>['transactionStates'][number]

export const describeTransactionsHandler = handler(
  DescribeTransactions,
  describeTransactionsAccess,
  async ({ transactionalIds }, context) => {
    return {
      transactionStates: await describeParts(transactionalIds, String, context, (id) =>
        describe(id, context),
      ),
    }
  },
  { isWide: true },
)

async function describe(transactionalId: string, { broker }: RequestContext): Promise<Described> {
  return await askTransactionCoordinator<Described>(
    transactionalId,
    async () => {
      const { phase, timeoutMs, startMs, partitions, ...producer } =
        await broker.transactions.describe(transactionalId)
      return {
        errorCode: 0,
        transactionalId,
        transactionState: phase,
        transactionTimeoutMs: timeoutMs,
        transactionStartTimeMs: startMs,
        ...producer,
        topics: [...partitions].map(([topic, indexes]) => ({ topic, partitions: [...indexes] })),
      }
    },
    (error) => undescribedTransaction(errorCode(error), transactionalId),
  )
}
