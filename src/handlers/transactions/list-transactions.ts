/** ListTransactions: the transactional ids that this broker coordinates and that pass all filters. */
import { errorCode } from '../../base/error-codes.ts'
import { transactionsTopicName } from '../../broker/partitions/internal-topics.ts'
import type { TransactionExecutor } from '../../broker/transactions/transaction-executor.ts'
import { compilePattern } from '../../io/patterns.ts'
import type { TransactionListing } from '../../machines/transactions/commands.ts'
import { transactionPhases } from '../../machines/transactions/state.ts'
import { ListTransactions } from '../../protocol/apis/list-transactions.ts'
import type { RequestOf, ResponseInput } from '../../protocol/notation.ts'
import { areCoordinatorsAvailable } from '../coordinator-availability.ts'
import { coordinatorError } from '../groups/group-coordinator.ts'
import { handler } from '../handler.ts'
import { listTransactionsAccess } from './access.ts'

/** Kafka's names for states that transactions never have here. */
const otherStates = ['Dead', 'PrepareEpochFence']
const knownStates: readonly string[] = [...transactionPhases, ...otherStates]

export const listTransactionsHandler = handler(
  ListTransactions,
  listTransactionsAccess,
  async (request, { broker }) => {
    const unknownStateFilters = request.stateFilters.filter((state) => !knownStates.includes(state))
    if (!(await areCoordinatorsAvailable(broker, transactionsTopicName, broker.transactions)))
      return { errorCode: errorCode('COORDINATOR_NOT_AVAILABLE'), unknownStateFilters, transactionStates: [] }
    try {
      const isWanted = await filterOf(request, broker.world.clock.now())
      const transactionStates: ResponseInput<typeof ListTransactions>['transactionStates'][number][] = []
      for (const coordinator of broker.transactions.all()) {
        for (const transaction of await transactionsOf(coordinator, request.stateFilters)) {
          await broker.loopBudget.yieldIfSpent()
          if (!isWanted(transaction)) continue
          const { transactionalId, producerId, phase: transactionState } = transaction
          transactionStates.push({ transactionalId, producerId, transactionState })
        }
      }
      return { errorCode: 0, unknownStateFilters, transactionStates }
    } catch (error) {
      return { errorCode: errorCode(coordinatorError(error)), unknownStateFilters, transactionStates: [] }
    }
  },
  { isWide: true },
)

/** @throws Refused INVALID_REGULAR_EXPRESSION */
async function filterOf(
  { producerIdFilters, durationFilter, transactionalIdPattern }: RequestOf<typeof ListTransactions>,
  nowMs: number,
): Promise<(transaction: TransactionListing) => boolean> {
  const pattern = transactionalIdPattern ? await compilePattern(transactionalIdPattern) : null
  return ({ transactionalId, producerId, startMs }) => {
    if (producerIdFilters.length > 0 && !producerIdFilters.includes(producerId)) return false
    if (durationFilter >= 0 && (startMs < 0 || nowMs - startMs <= durationFilter)) return false
    return pattern?.testExact(transactionalId) !== false
  }
}

/** Lists a coordinator's transactions; none if it has just lost its leadership to a successor. @throws Refused */
async function transactionsOf(
  coordinator: TransactionExecutor,
  phases: readonly string[],
): Promise<readonly TransactionListing[]> {
  try {
    return await coordinator.execute({ type: 'listTransactions', ...(phases.length > 0 && { phases }) })
  } catch (error) {
    if (coordinatorError(error) === 'NOT_COORDINATOR') return []
    throw error
  }
}
