/**
 * Writes the broker's events to stderr with pino. Loading pino takes 10 to 40 ms, which would delay the
 * start. It is therefore loaded when the broker is ready, has failed, or after a second. Earlier events are
 * buffered.
 */
import type { Logger } from 'pino'
import type { BrokerEvent } from '../../base/event.ts'
import { LineOutput } from '../../io/line-output.ts'
import { NodeClock } from '../../io/node-clock.ts'
import { withSourceFrames } from '../../io/stack-traces.ts'
import { UsageError } from './errors.ts'
import { printMessage } from './terminal.ts'

const levels = ['debug', 'info', 'warn', 'error'] as const
export type LogLevel = (typeof levels)[number]

function isLogLevel(text: string): text is LogLevel {
  return (levels as readonly string[]).includes(text)
}

/** @param text the value of LOGRAFT_LOG_LEVEL @throws UsageError */
export function parseLogLevel(text: string | undefined, fallback: LogLevel): LogLevel {
  if (text === undefined || text === '') return fallback
  if (!isLogLevel(text))
    throw new UsageError(`LOGRAFT_LOG_LEVEL must be debug, info, warn or error, not '${text}'`)
  return text
}

const withSources = (value: unknown): unknown => (typeof value === 'string' ? withSourceFrames(value) : value)
/** An event has its stack trace in the message or in a field of its own. */
const serializers = { msg: withSources, stack: withSources }

/** In cluster mode, pm2 collects a log by replacing `write`, and descriptor 2 leads to pm2's own log. */
const isCapturedByPm2 = (): boolean => 'pm_id' in process.env && Object.hasOwn(process.stderr, 'write')

const bufferedMax = 10_000

export class BrokerLog {
  readonly level: LogLevel
  readonly #base: object | null
  readonly #output = new LineOutput(2, new NodeClock(), (lines) => this.#reportDropped(lines))
  #logger: Logger | null = null
  #loading: Promise<void> | null = null
  #buffered: { readonly event: BrokerEvent; readonly time: number }[] = []
  #dropped = 0
  readonly #timer: NodeJS.Timeout

  /** @param base fields that every line gets */
  constructor(level: LogLevel, base: object | null = null) {
    this.level = level
    this.#base = base
    this.#timer = setTimeout(() => void this.open(), 1_000).unref()
  }

  readonly write = (event: BrokerEvent): void => {
    if (levels.indexOf(event.level) < levels.indexOf(this.level)) return
    if (this.#logger !== null) this.#log(this.#logger, event)
    else if (this.#buffered.length < bufferedMax) this.#buffered.push({ event, time: Date.now() })
    else this.#dropped++
  }

  /** Loads pino and writes the buffered events. */
  open(): Promise<void> {
    this.#loading ??= this.#load()
    return this.#loading
  }

  async #load(): Promise<void> {
    clearTimeout(this.#timer)
    const { pino } = await import('pino')
    process.once('exit', () => this.#output.flushAtExit())
    const stderr = process.stderr.isTTY
      ? { write: writeReadable }
      : isCapturedByPm2()
        ? process.stderr
        : this.#output
    const logger = pino({ level: this.level, base: this.#base, serializers }, stderr)
    for (const { event, time } of this.#buffered) this.#log(logger, event, time)
    this.#buffered = []
    this.#logger = logger
    if (this.#dropped > 0) this.#reportDropped(this.#dropped)
  }

  /** See `LineOutput.limitWaits`. */
  limitWaits(): void {
    this.#output.limitWaits()
  }

  #reportDropped(lines: number): void {
    this.write({ level: 'warn', event: 'log.lines.dropped', message: 'log lines were dropped', lines })
  }

  #log(logger: Logger, { level, message, ...details }: BrokerEvent, time?: number): void {
    logger[level](time === undefined ? details : { ...details, at: new Date(time).toISOString() }, message)
  }
}

/** Writes a line for a terminal: time, level and message, then the details. */
function writeReadable(line: string): void {
  const { level, time, msg, at, event, ...details } = JSON.parse(line) as Record<string, unknown>
  const timeOfDay = new Date(typeof at === 'string' ? at : Number(time)).toISOString().slice(11, 23)
  const name = level === 20 ? 'debug' : level === 30 ? 'info ' : level === 40 ? 'warn ' : 'error'
  const fields = Object.entries(details).map(([key, value]) => ` ${key}=${JSON.stringify(value)}`)
  printMessage(`${timeOfDay} ${name} ${String(msg)}  [${String(event)}]${fields.join('')}`)
}
