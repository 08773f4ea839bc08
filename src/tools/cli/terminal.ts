/** Output and signals of the process, for all commands. Results go to stdout, everything else to stderr. */
import { withSourceFrames } from '../../io/stack-traces.ts'
import { CommandError } from './errors.ts'
import { visible, visibleJson, visibleLines } from './format.ts'

/**
 * Aborted by SIGINT, SIGTERM, or when the reader of stdout has closed its end. A second signal ends the
 * process.
 */
export function interruptSignal(): AbortSignal {
  if (interrupter === null) {
    const controller = new AbortController()
    interrupter = controller
    const interrupt = (): void => {
      if (controller.signal.aborted) process.exit(130)
      controller.abort()
    }
    process.on('SIGINT', interrupt)
    process.on('SIGTERM', interrupt)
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
 * Resolves when the text is written, or when nobody reads stdout any more. On a terminal, control characters in a
 * string are escaped; a buffer is written as it is.
 * @throws OutputLost when it cannot be written, for example because the disk is full
 */
export async function print(text: string | Buffer): Promise<void> {
  const shown = typeof text === 'string' && process.stdout.isTTY ? visibleLines(text) : text
  if (outputError === null && text.length > 0) await write(shown)
  if (outputError !== null && !isOutputClosed()) throw new OutputLost('stdout cannot be written')
}

/** Prints a JSON value on one line. */
export function printJson(value: unknown): Promise<void> {
  const json = JSON.stringify(value)
  return print(`${process.stdout.isTTY ? visibleJson(json) : json}\n`)
}

/** Prints a message for the user on stderr. */
export function printMessage(sentence: string): void {
  const text = withSourceFrames(sentence)
  process.stderr.write(`${isInteractive() ? visibleLines(text) : text}\n`)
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
  if (process.stdout.isTTY && process.stdout.columns > 0) {
    const { layOutTable } = await import('./table-layout.ts')
    return print(`${layOutTable(head, cells, process.stdout.columns, abbreviated).join('\n')}\n`)
  }
  const { default: Table } = await import('cli-table3')
  const table = new Table({
    head: [...head],
    chars: plain,
    style: { head: [], border: [], compact: true, 'padding-left': 0, 'padding-right': 2 },
  })
  for (const row of cells) table.push(row)
  const lines = table.toString().split('\n')
  await print(`${lines.map((line) => line.trimEnd()).join('\n')}\n`)
}

const plain = Object.fromEntries(
  [
    'top top-mid top-left top-right bottom bottom-mid bottom-left bottom-right',
    'left left-mid mid mid-mid right right-mid middle',
  ]
    .join(' ')
    .split(' ')
    .map((name) => [name, '']),
)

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
      format: `${what} {bar} {percentage} % | {value}/{total} | {eta_formatted} left`,
      stream: process.stderr,
      clearOnComplete: true,
      hideCursor: true,
    },
    bars.Presets.shades_classic,
  )
  bar.start(total, 0)
  return { update: (done) => bar.update(done), stop: () => bar.stop() }
}
