/** Output and signals of the process, for all commands. Results go to stdout, everything else to stderr. */
import { withSourceFrames } from '../../io/stack-traces.ts'
import { CommandError, type Lines } from './errors.ts'
import { visible, visibleJson } from './format.ts'
import { honorNohup } from './hangup.ts'
import { onStopSignal } from './signals.ts'

/**
 * Aborted by SIGINT, SIGTERM, or when the reader of stdout has closed its end. A second signal ends the
 * process.
 */
export function interruptSignal(): AbortSignal {
  if (interrupter === null) {
    const controller = new AbortController()
    interrupter = controller
    onStopSignal(['SIGINT', 'SIGTERM'], 130, () => controller.abort())
    honorNohup()
    watchStdout()
  }
  return interrupter.signal
}

let interrupter: AbortController | null = null
let outputError: NodeJS.ErrnoException | null = null

/** Ends a command whose output is lost. `outputFailure` has the reason. */
export class OutputLost extends CommandError {
  override name = 'OutputLost'
}

/** Listens for errors of stdout and stderr, so that a full disk or a closed pipe is not an uncaught error. */
export function watchStdout(): void {
  if (process.stdout.listeners('error').includes(noteOutputError)) return
  process.stdout.on('error', noteOutputError)
  process.stderr.on('error', () => {})
}

function noteOutputError(error: NodeJS.ErrnoException): void {
  outputError ??= error
  interrupter?.abort()
}

/** True when the reader of stdout has closed its end, as in `lograft consume ... | head`. That is not an error. */
export function isOutputClosed(): boolean {
  return outputError?.code === 'EPIPE'
}

/** Waits until the output is written. Returns why that failed, or null. */
export async function outputFailure(): Promise<string | null> {
  await write('')
  return outputError === null || isOutputClosed() ? null : `stdout cannot be written: ${outputError.message}`
}

function write(text: string | Buffer): Promise<void> {
  watchStdout()
  return new Promise((resolve) => {
    process.stdout.write(text, (error) => {
      if (error) noteOutputError(error)
      resolve()
    })
  })
}

/**
 * Prints a line, or several. Control characters in them are escaped, line feeds too and also in a pipe, so that no
 * interpolated value can forge a line or control a terminal.
 * @throws OutputLost
 */
export function print(lines: Lines): Promise<void> {
  return printBytes(Buffer.from(textOf(lines)))
}

function textOf(lines: Lines): string {
  return [lines].flat().reduce((text, line) => `${text}${visible(line)}\n`, '')
}

/**
 * Prints data, such as records, as it is. Resolves when it is written, or when nobody reads stdout any more.
 * @throws OutputLost when it cannot be written, for example because the disk is full
 */
export async function printBytes(bytes: Buffer): Promise<void> {
  if (outputError === null && bytes.length > 0) await write(bytes)
  if (outputError !== null && !isOutputClosed()) throw new OutputLost('stdout cannot be written')
}

/** Prints a JSON value on one line. */
export function printJson(value: unknown): Promise<void> {
  const json = JSON.stringify(value)
  return printBytes(Buffer.from(`${process.stdout.isTTY ? visibleJson(json) : json}\n`))
}

/** As `print`, for a message on stderr. */
export function printMessage(lines: Lines): void {
  process.stderr.write(textOf(lines))
}

/** As `printMessage`, but the cursor stays on the line for the response. */
export function printPrompt(question: string): void {
  process.stderr.write(visible(question))
}

/** Replaces the terminal's current line. The text is cut to its width, because a line that wraps cannot be replaced. */
export function redrawLine(text: string): void {
  process.stderr.write(`\r${visible(text).slice(0, (process.stderr.columns || 80) - 1)}\x1b[K`)
}

/** Prints an unexpected error with its stack trace. */
export function printBug(what: string, error: unknown): void {
  const trace = error instanceof Error ? (error.stack ?? error.message) : String(error)
  printMessage(traceLines(`lograft: ${what}, which is a bug: ${trace}`))
}

/** Splits a message that may end with a stack trace into a line for itself, and one for each frame. */
export function traceLines(message: string): string[] {
  return withSourceFrames(message).split(/\n(?= {4}at )/)
}

export function printWarning(sentence: string): void {
  printMessage(`lograft: warning: ${sentence}`)
}

/** True when stderr is a terminal. Progress bars and summaries are only printed then. */
export function isInteractive(): boolean {
  return process.stderr.isTTY === true
}

/**
 * Prints columns without borders, which other tools can parse. On a terminal they are fitted to its width.
 * @param abbreviated the titles of columns whose text may be shortened for that
 */
export async function printTable(
  head: readonly string[],
  rows: readonly (readonly (string | number)[])[],
  abbreviated: readonly string[] = [],
): Promise<void> {
  const cells = rows.map((row) => row.map((cell) => visible(String(cell))))
  const { layOutTable } = await import('./table-layout.ts')
  const widthMax = (process.stdout.isTTY && process.stdout.columns) || Infinity
  await print(layOutTable(head, cells, widthMax, abbreviated))
}

export interface ProgressBar {
  update(done: number): void
  stop(): void
}

/**
 * Shows a progress bar on stderr if that is a terminal.
 * @param total 0 when unknown, which shows no bar
 */
export async function startProgressBar(what: string, total: number): Promise<ProgressBar> {
  if (!isInteractive() || total <= 0) return { update: () => {}, stop: () => {} }
  const { default: bars } = await import('cli-progress')
  const bar = new bars.SingleBar(
    {
      format: `${visible(what)} {bar} {percentage} % | {value}/{total} | {eta_formatted} left`,
      stream: process.stderr,
      clearOnComplete: true,
      hideCursor: true,
    },
    bars.Presets.shades_classic,
  )
  bar.start(total, 0)
  return { update: (done) => bar.update(done), stop: () => bar.stop() }
}
