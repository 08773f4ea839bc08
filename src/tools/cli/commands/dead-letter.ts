/** `lograft dead-letter` */
import type { Client } from '../../../../client/client.ts'
import { deadLetterErrorOf } from '../../../../client/handlers/dead-letter-headers.ts'
import { type ConfirmFlags, confirmOnCluster } from '../confirm.ts'
import { planReplay, type ReplayOutcome, type ReplayPlan, replay } from '../dead-letters/replay.ts'
import {
  placeOf,
  readSelection,
  replayRefusal,
  type Selected,
  type SelectionFlags,
} from '../dead-letters/selection.ts'
import { CommandError } from '../errors.ts'
import { count, visible, visibleLines } from '../format.ts'
import { storedRecordToJson } from '../record-format.ts'
import { interruptSignal, isOutputClosed, print, printJson, printMessage, printTable } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

interface ListFlags extends ClientFlags, SelectionFlags {
  readonly stack?: boolean
}

interface ReplayFlags extends ClientFlags, SelectionFlags, ConfirmFlags {
  readonly dryRun?: boolean
}

/** A table is held in memory to align its columns. */
const rowsMax = 1000
const keyBytesMax = 40

export function runDeadLetterList(topic: string, flags: ListFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const rows: string[][] = []
    const isTable = flags.json !== true && flags.stack !== true
    let total = 0
    for await (const { selected } of readSelection(client, topic, flags)) {
      total += selected.length
      if (isTable) rows.push(...selected.slice(0, rowsMax - rows.length).map(rowOf))
      else
        for (const one of selected)
          await (flags.json === true ? printJson(jsonOf(topic, one, flags)) : print(blockOf(one)))
      if (isOutputClosed()) return
    }
    if (!isTable) return
    await printTable(['RECORD', 'TIME', 'ORIGIN', 'GROUP', 'KEY', 'REASON'], rows)
    if (total > rowsMax) printMessage(`These are ${rowsMax} of ${total} records; --json prints all.`)
  })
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
function blockOf(one: Selected): string {
  const stack = deadLetterErrorOf(one.record.headers)?.stack ?? errorNameOf(one)
  const lines = stack === '' ? [] : visibleLines(stack).split(/\r?\n/)
  return `${[visible(rowOf(one).join('  ')), ...lines].join('\n    ')}\n\n`
}

function errorNameOf({ record }: Selected): string {
  const error = deadLetterErrorOf(record.headers)
  return [error?.className, error?.code].filter(Boolean).join(' ')
}

function rowOf(one: Selected): string[] {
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
      (refusal === null ? '' : ` (cannot be replayed: ${refusal})`),
  ]
}

export function runDeadLetterReplay(topic: string, flags: ReplayFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const plan = await planReplay(client, topic, flags)
    const rows = [...plan.destinations].map(([destination, { records }]) => ({ destination, records }))
    const sendable = rows.reduce((sum, { records }) => sum + records, 0)
    if (plan.refused > 0) printMessage(`${count(plan.refused, 'record')} cannot be replayed.`)
    if (flags.dryRun === true) {
      if (flags.json === true) for (const row of rows) await printJson(row)
      else
        await printTable(
          ['DESTINATION', 'RECORDS'],
          rows.map((row) => [row.destination, row.records]),
        )
      return
    }
    for (const { destination, records } of rows)
      printMessage(`${count(records, 'record')} will go to topic ${destination}.`)
    if (sendable > 0) await confirmOnCluster(`replay ${count(sendable, 'record')}?`, flags)
    const replayed = await replayAndPrint(client, plan, flags)
    const total = sendable + plan.refused
    if (replayed === total) return printMessage(`Replayed ${count(replayed, 'record')}.`)
    const again =
      flags.resumeAs === undefined ? 'would send those again' : 'continues where this one has stopped'
    throw new CommandError(
      `replayed ${replayed} of ${count(total, 'record')}${replayed > 0 ? `; the same command ${again}` : ''}`,
    )
  })
}

/** Returns the number of replayed records. */
async function replayAndPrint(client: Client, plan: ReplayPlan, flags: ClientFlags): Promise<number> {
  let replayed = 0
  for await (const outcomes of replay(client, plan, interruptSignal())) {
    replayed += outcomes.filter(({ state }) => state === 'replayed').length
    await print(`${outcomes.map(flags.json === true ? outcomeJson : outcomeText).join('\n')}\n`)
  }
  return replayed
}

const outcomeJson = ({ record: { partition, offset }, ...outcome }: ReplayOutcome): string =>
  JSON.stringify({ partition, offset, ...outcome })

function outcomeText(outcome: ReplayOutcome): string {
  const detail =
    outcome.state === 'replayed' ? ` to ${outcome.to.topic} ${placeOf(outcome.to)}` : `: ${outcome.reason}`
  return visible(`${placeOf(outcome.record)} ${outcome.state}${detail}`)
}
