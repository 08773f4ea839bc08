/** `lograft dead-letter` */
import type { Client } from '../../../../client/client.ts'
import { deadLetterErrorOf, hasOnlyHeaders, Originals } from '../../../../client/internal.ts'
import { planDismissal } from '../../../operations/dead-letters/dismissal.ts'
import { Marker } from '../../../operations/dead-letters/marker.ts'
import {
  planReplay,
  type ReplayOptions,
  type ReplayPlan,
  replay,
} from '../../../operations/dead-letters/replay.ts'
import {
  placeOf,
  readSelection,
  replayRefusal,
  type Selected,
  type SelectionFlags,
} from '../../../operations/dead-letters/selection.ts'
import type { ReplayOutcome } from '../../../operations/dead-letters/sender.ts'
import { defaultDeadLetterTopic } from '../../../protocol/queues.ts'
import { type ConfirmFlags, confirmOnCluster, willAsk } from '../confirm.ts'
import { CommandError, UsageError } from '../errors.ts'
import { count, visibleJson } from '../format.ts'
import { warnOfOpenTransactions } from '../partial-reads.ts'
import { storedRecordToJson } from '../record-format.ts'
import { interruptSignal, isOutputClosed, print, printJson, printMessage, printTable } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

interface ListFlags extends ClientFlags, SelectionFlags {
  readonly stack?: boolean
  readonly originals?: boolean
}

interface ReplayFlags extends ClientFlags, ReplayOptions, ConfirmFlags {
  readonly dryRun?: boolean
}

interface Listed extends Selected {
  /** The key and value are those of the original. */
  readonly isResolved?: boolean
}

/** A table is held in memory to align its columns. */
const rowsMax = 1000
const keyBytesMax = 40

export function runDeadLetterList(topic: string, flags: ListFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const rows: string[][] = []
    const isTable = flags.json !== true && flags.stack !== true
    const usesMarks = flags.pending === true || process.stdout.isTTY
    const marks = usesMarks ? await new Marker(client, topic, flags).read() : new Map()
    const originals = flags.originals === true ? new Originals(client.admin()) : null
    await warnOfOpenTransactions(client.admin(), topic)
    let total = 0
    for await (const { selected } of readSelection(client, topic, flags, marks, { waits: false })) {
      total += selected.length
      for (const stored of isTable ? selected.slice(0, rowsMax - rows.length) : selected) {
        const one = originals === null ? stored : await withOriginal(stored, originals)
        if (isTable) rows.push(rowOf(one))
        else await (flags.json === true ? printJson(jsonOf(topic, one, flags)) : print(blockOf(one)))
      }
      if (isOutputClosed()) return
    }
    if (!isTable) return
    await printTable(['RECORD', 'TIME', 'ORIGIN', 'GROUP', 'KEY', 'REASON'], rows)
    if (total > rowsMax) printMessage(`These are ${rowsMax} of ${total} records; --json prints all.`)
  })
}

/** Gives a dead letter that has only headers the key and value of its original, or the reason why it has none. */
async function withOriginal(one: Selected, originals: Originals): Promise<Listed> {
  const { record, letter } = one
  if (letter?.refusal !== null || !hasOnlyHeaders(record)) return one
  const replayable = await originals.replayableOf(record)
  if (replayable.state === 'refused') return { ...one, letter: { ...letter, refusal: replayable.reason } }
  const { key, value } = replayable.content
  return { ...one, record: { ...record, key, value }, isResolved: true }
}

function jsonOf(topic: string, { record, letter }: Selected, { stack }: ListFlags) {
  const error = stack === true ? deadLetterErrorOf(record.headers) : undefined
  return {
    topic,
    partition: record.partition,
    ...storedRecordToJson(record),
    deadLetter: letter && { ...letter, error },
  }
}

/** The stack is indented, so that none of its lines can pass for another record. */
function blockOf(one: Listed): string[] {
  const stack = deadLetterErrorOf(one.record.headers)?.stack ?? errorNameOf(one)
  const lines = stack === '' ? [] : stack.split(/\r?\n/)
  return [rowOf(one).join('  '), ...lines.map((line) => `    ${line.replaceAll('\t', '    ')}`), '']
}

function errorNameOf({ record }: Selected): string {
  const error = deadLetterErrorOf(record.headers)
  return [error?.className, error?.code].filter(Boolean).join(' ')
}

function noteOf({ record, letter, isReplayed, isResolved }: Listed): string {
  if (isReplayed) return ' (replayed)'
  return letter?.refusal === null && isResolved !== true && hasOnlyHeaders(record)
    ? ' (headers only: see --originals)'
    : ''
}

function rowOf(one: Listed): string[] {
  const { record, letter } = one
  const { key, timestamp } = record
  const refusal = replayRefusal(one)
  // Scripts read the reason from a pipe, so only a terminal gets more.
  const name = process.stdout.isTTY ? errorNameOf(one) : ''
  const time = new Date(timestamp)
  return [
    placeOf(record),
    time.getTime() >= 0 ? time.toISOString().replace(/\.\d+/, '') : '-',
    letter === null ? '-' : `${letter.topic} ${letter.partition ?? '-'}:${letter.offset ?? '-'}`,
    letter?.group ?? '-',
    key === null ? '-' : key.toString('utf8', 0, keyBytesMax) + (key.length > keyBytesMax ? '...' : ''),
    (letter?.reason ?? '-') +
      (name === '' ? '' : ` [${name}]`) +
      (process.stdout.isTTY ? noteOf(one) : '') +
      (refusal === null ? '' : ` (cannot be replayed: ${refusal})`),
  ]
}

/**
 * Any writer of the dead-letter topic can forge a destination, and so write with the rights of whoever replays. A script
 * therefore has to name its destinations or its records. The queue of `dlq.NAME` is named already.
 */
function requireOrigin({ topic, destinations }: ReplayPlan, flags: ReplayFlags): void {
  if (flags.origin !== undefined || flags.record !== undefined || willAsk(flags)) return
  const unnamed = [...destinations.keys()].find((name) => defaultDeadLetterTopic(name) !== topic)
  if (unnamed !== undefined)
    throw new UsageError(
      `nothing was replayed, because records would go to topic ${unnamed}, which any writer of ${topic} may have forged: name each expected topic with --origin`,
    )
}

export function runDeadLetterReplay(topic: string, flags: ReplayFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const plan = await planReplay(client, topic, flags)
    const rows = [...plan.destinations].map(([destination, { records }]) => ({ destination, records }))
    const sendable = rows.reduce((sum, { records }) => sum + records, 0)
    if (plan.refused > 0) printMessage(`${count(plan.refused, 'record')} cannot be replayed.`)
    if (plan.repeated > 0) printMessage(`This repeats the replay of ${count(plan.repeated, 'record')}.`)
    const left = new Set(flags.record).size - sendable - plan.refused
    if (left > 0 && flags.again !== true)
      printMessage(
        `This leaves out ${count(left, 'named record')}; --again also sends what was replayed before.`,
      )
    if (flags.dryRun === true) {
      if (flags.json === true) for (const row of rows) await printJson(row)
      else
        await printTable(
          ['DESTINATION', 'RECORDS'],
          rows.map((row) => [row.destination, row.records]),
        )
      return
    }
    requireOrigin(plan, flags)
    for (const { destination, records } of rows)
      printMessage(`${count(records, 'record')} will go to topic ${destination}.`)
    if (sendable > 0) await confirmOnCluster(`replay ${count(sendable, 'record')}?`, flags)
    const { replayed, isComplete } = await replayAndPrint(client, plan, flags)
    const total = sendable + plan.refused
    // A concurrent replay may have sent some of the pending records.
    if (replayed === total || (flags.again !== true && isComplete))
      return printMessage(`Replayed ${count(replayed, 'record')}.`)
    const again =
      flags.resumeAs === undefined && flags.again === true
        ? 'would send those again, unless you omit --again'
        : 'continues where this one has stopped'
    throw new CommandError(
      `replayed ${replayed} of ${count(total, 'record')}${replayed > 0 ? `; the same command ${again}` : ''}`,
    )
  })
}

export function runDeadLetterDismiss(
  topic: string,
  flags: ClientFlags & SelectionFlags & ConfirmFlags,
): Promise<void> {
  return withClient(flags, async (client) => {
    const dismissal = await planDismissal(client, topic, flags)
    const records = count(dismissal.count, 'record')
    if (dismissal.count > 0) await confirmOnCluster(`dismiss ${records} of topic ${topic}?`, flags)
    await dismissal.store(client.admin())
    await (flags.json === true
      ? printJson({ topic, dismissed: dismissal.count })
      : print(`dismissed ${records}`))
  })
}

/** A replay is complete unless it was interrupted, or a record was skipped or has failed. */
async function replayAndPrint(client: Client, plan: ReplayPlan, flags: ClientFlags) {
  const signal = interruptSignal()
  let replayed = 0
  let attempted = 0
  for await (const outcomes of replay(client, plan, signal, printMessage)) {
    attempted += outcomes.length
    replayed += outcomes.filter(({ state }) => state === 'replayed').length
    await print(outcomes.map(flags.json === true ? outcomeJson : outcomeText))
  }
  return { replayed, isComplete: replayed === attempted && !signal.aborted }
}

const outcomeJson = ({ record: { partition, offset }, ...outcome }: ReplayOutcome): string =>
  visibleJson(JSON.stringify({ partition, offset, ...outcome }))

function outcomeText(outcome: ReplayOutcome): string {
  const detail =
    outcome.state === 'replayed' ? ` to ${outcome.to.topic} ${placeOf(outcome.to)}` : `: ${outcome.reason}`
  return `${placeOf(outcome.record)} ${outcome.state}${detail}`
}
