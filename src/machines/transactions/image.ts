/**
 * Encodes all transactions of one machine. There may be a million, so the image is encoded and decoded in steps.
 *
 *     int16 version, compact array of entries, tagged fields
 */
import { Reader } from '../../base/bytes.ts'
import { runSteps, type Steps } from '../../base/steps.ts'
import { Writer } from '../../base/writer.ts'
import { layout, string } from '../../protocol/notation.ts'
import { imageVersion } from '../image-codec.ts'
import { transactionFromWire, transactionShape, transactionToWire } from './changes.ts'
import { copyPartitions, emptyTransactionsState, type Transaction, type TransactionsState } from './state.ts'

const entryLayout = layout(
  { transactionalId: string, ...transactionShape },
  { versions: [0, 0], flexible: 0, name: 'transactions image' },
)

/** The entries per step, which take a few milliseconds. */
const entriesPerStep = 2000

function* encodeInSteps({ transactions }: Readonly<TransactionsState>): Steps<Buffer> {
  const ids = [...transactions.keys()]
  // Copy only the partitions of open transactions, because nothing else changes in place.
  const captured = [...transactions.values()].map((transaction) =>
    transaction.phase === 'Ongoing'
      ? { ...transaction, partitions: copyPartitions(transaction.partitions) }
      : transaction,
  )
  const writer = new Writer()
  writer.int16(entryLayout.max)
  writer.uvarint(ids.length + 1)
  for (const [at, transactionalId] of ids.entries()) {
    if (at > 0 && at % entriesPerStep === 0) yield
    entryLayout.encode(
      writer,
      transactionToWire(transactionalId, captured[at] as Transaction),
      entryLayout.max,
    )
  }
  writer.uvarint(0)
  return Buffer.concat(writer.finish())
}

/** @throws UpgradeRequired when a newer release wrote it */
function* decodeInSteps(image: Buffer): Steps<TransactionsState> {
  const version = imageVersion(entryLayout, 'transactions', image)
  const reader = new Reader(image, 2)
  const state = emptyTransactionsState()
  const count = reader.compactCount(1, false, 'transactions')
  for (let at = 0; at < count; at++) {
    if (at > 0 && at % entriesPerStep === 0) yield
    const entry = entryLayout.decode(reader, version)
    state.transactions.set(entry.transactionalId, transactionFromWire(entry))
  }
  reader.skipTags('transactions image')
  reader.expectEnd('transactions image')
  return state
}

export const transactionsImage = {
  encode: (state: Readonly<TransactionsState>): Buffer => runSteps(encodeInSteps(state)),
  decode: (image: Buffer): TransactionsState => runSteps(decodeInSteps(image)),
  encodeInSteps,
  decodeInSteps,
}
