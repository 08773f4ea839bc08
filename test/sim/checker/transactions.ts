/**
 * What read_committed consumers must never see. The history has the transactions of all producers, and what
 * consumers read of one topic, whose records all belong to transactions.
 *
 * - early-read: a record was read before the commit of its transaction began
 * - aborted-read (G1a): a record of a transaction that was aborted, or whose producer was fenced, was read
 * - torn: of a transaction only a part counts
 * - lost: of a committed transaction nothing counts
 * - repeated: a record counts twice
 * - read-order: a consumer has skipped records, or read them in another order than they have in the end
 * - write-order: transactions of one producer count in another order than they were sent in
 * - offset: the offset that a group has committed is not that of its last committed transaction, or it
 *   was at some time that of an aborted one
 */
import type { Outcome } from './history.ts'

export interface TransactionWrite {
  readonly key: string
  readonly value: string
}

export interface TransactionOperation {
  readonly process: string
  /** 'ok' when it is committed, 'fail' when it is certainly not. */
  readonly outcome: Outcome
  readonly writes: readonly TransactionWrite[]
  /** When its commit was requested; Infinity if it never was. */
  readonly commitBegan: number
  /** The group whose offset was committed with it, and that offset, which grows with each transaction. */
  readonly group: string
  readonly offset: number | null
}

/** What a consumer read of one partition, from the beginning on. */
export interface CommittedRead {
  readonly process: string
  readonly key: string
  readonly records: readonly { readonly offset: number; readonly value: string; readonly ended: number }[]
}

export interface OffsetRead {
  readonly group: string
  readonly offset: number
}

export interface TransactionHistory {
  /** In the order in which each process has sent them. */
  readonly transactions: readonly TransactionOperation[]
  readonly reads: readonly CommittedRead[]
  /** All that counts in the end, by partition. */
  readonly final: ReadonlyMap<string, CommittedRead['records']>
  /** The committed offsets in the end, by group; -1 when there is none. */
  readonly offsets: ReadonlyMap<string, number>
  /** Committed offsets that were read during the run. */
  readonly offsetReads?: readonly OffsetRead[]
}

export function transactionAnomalies(history: TransactionHistory): string[] {
  return [
    ...impossibleReads(history),
    ...partsThatCount(history),
    ...readOrder(history),
    ...writeOrder(history),
    ...groupOffsets(history),
  ]
}

function* impossibleReads({ transactions, reads, final }: TransactionHistory): Generator<string> {
  const writer = new Map<string, TransactionOperation>()
  for (const one of transactions) for (const { value } of one.writes) writer.set(value, one)
  const all = [...reads, ...[...final].map(([key, records]) => ({ process: 'final', key, records }))]
  for (const { process, key, records } of all) {
    for (const { offset, value, ended } of records) {
      const found = writer.get(value)
      const where = `${process} read ${value} at ${offset} of ${key}`
      if (found === undefined) yield `phantom-read: ${where}, which nobody sent`
      else if (found.outcome === 'fail') yield `aborted-read: ${where}`
      else if (found.commitBegan > ended) yield `early-read: ${where} before its commit began`
    }
  }
}

function* partsThatCount({ transactions, final }: TransactionHistory): Generator<string> {
  const count = new Map<string, number>()
  for (const [key, records] of final)
    for (const { value } of records) count.set(`${key} ${value}`, (count.get(`${key} ${value}`) ?? 0) + 1)
  for (const [record, times] of count) if (times > 1) yield `repeated: ${record} counts ${times} times`
  for (const { writes, outcome, process } of transactions) {
    const missing = writes.filter(({ key, value }) => !count.has(`${key} ${value}`))
    if (missing.length === 0 || (missing.length === writes.length && outcome !== 'ok')) continue
    const kind = missing.length === writes.length ? 'lost' : 'torn'
    yield `${kind}: of a transaction of ${process} ${missing.map(({ value }) => value).join(' ')} is missing`
  }
}

function* readOrder({ reads, final }: TransactionHistory): Generator<string> {
  for (const { process, key, records } of reads) {
    const last = records.at(-1)?.offset ?? -1
    const wanted = (final.get(key) ?? []).filter(({ offset }) => offset <= last)
    const at = wanted.findIndex(({ offset }, i) => records[i]?.offset !== offset)
    if (at >= 0 || records.length !== wanted.length)
      yield `read-order: ${process} read ${records[at]?.offset} of ${key} where ${wanted[at]?.offset} follows`
  }
}

function* writeOrder({ transactions, final }: TransactionHistory): Generator<string> {
  const numberOf = new Map<string, { process: string; number: number }>()
  for (const [number, { process, writes }] of transactions.entries())
    for (const { value } of writes) numberOf.set(value, { process, number })
  for (const [key, records] of final) {
    const last = new Map<string, number>()
    for (const { value } of records) {
      const { process, number } = numberOf.get(value) ?? { process: '', number: 0 }
      if (number < (last.get(process) ?? 0)) yield `write-order: ${value} of ${key} counts too late`
      last.set(process, number)
    }
  }
}

function* groupOffsets({ transactions, offsets, offsetReads = [] }: TransactionHistory): Generator<string> {
  for (const { group, offset } of offsetReads) {
    const isAborted = transactions.some(
      (one) => one.group === group && one.offset === offset && one.outcome === 'fail',
    )
    if (isAborted) yield `offset: ${group} was at ${offset}, which an aborted transaction has sent`
  }
  for (const [group, found] of offsets) {
    const own = transactions.filter((one) => one.group === group && one.offset !== null)
    const committed = own.filter(({ outcome }) => outcome === 'ok').map(({ offset }) => offset ?? -1)
    const least = Math.max(-1, ...committed)
    const isPossible =
      found === least ||
      own.some(({ outcome, offset }) => outcome === 'info' && offset === found && found > least)
    if (!isPossible) yield `offset: ${group} is at ${found}, and its last committed transaction at ${least}`
  }
}
