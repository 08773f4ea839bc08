/** The heap that transactions take beyond `transactionalIdBytes` for each id, which the limit on ids covers. */
import type { Footprint } from '../footprint.ts'
import type { TransactionChange } from './changes.ts'
import type { TransactionCommand } from './commands.ts'
import type { Partitions, TransactionsState } from './state.ts'

/** The heap bytes of an id of up to `ordinaryIdLength` characters, with its state. */
export const transactionalIdBytes = 384
const ordinaryIdLength = 128
const topicBytes = 500
/** The bytes per partition, including its producer state, which cannot expire while the transaction is open. */
const partitionBytes = 200

export const transactionsFootprint: Footprint<TransactionsState, TransactionCommand, TransactionChange> = {
  measure({ transactions }, kind) {
    if (kind === 'transactional ids') return transactions.size * transactionalIdBytes
    let bytes = 0
    for (const [id, { partitions }] of transactions) bytes += longIdBytes(id) + addedBytes(partitions)
    return bytes
  },
  growth({ transactions }, command) {
    if (command.type !== 'initProducerId' && command.type !== 'addPartitions') return null
    const known = transactions.get(command.transactionalId)
    const kind = 'transactions'
    if (command.type === 'addPartitions')
      return { kind, bytes: addedBytes(command.partitions, known?.partitions), priority: 'established' }
    return known === undefined ? { kind, bytes: longIdBytes(command.transactionalId) } : null
  },
}

function longIdBytes(id: string): number {
  return id.length <= ordinaryIdLength ? 0 : 2 * id.length
}

function addedBytes(partitions: Partitions, known?: Partitions): number {
  let bytes = 0
  for (const [topic, indexes] of partitions) {
    const knownIndexes = known?.get(topic)
    if (knownIndexes === undefined) bytes += topicBytes
    for (const index of indexes) if (knownIndexes?.has(index) !== true) bytes += partitionBytes
  }
  return bytes
}
