/** Explains a hang or a timeout: what the scenario and each instance are waiting for. */
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { SupervisedInstance } from './instances.ts'
import { seconds } from './outcome.ts'
import type { PendingAwait, PendingAwaits } from './pending-awaits.ts'
import type { Processes } from './runtime/processes.ts'

const shownMax = 8
const codeLengthMax = 120

const lockAdvice =
  'A crash runs no finally block. If a fake still holds a lock or a transaction of a crashed instance, release it ' +
  'when lifeSignal() aborts.'

export function describeWaits(
  awaits: PendingAwaits,
  { scenario, world }: Processes,
  instances: readonly SupervisedInstance[],
): string[] {
  const timed = ({ frame, sinceMs }: PendingAwait): string =>
    `for ${seconds(world.clock.monotonic() - sinceMs)} ${withCode(frame)}`
  const current = instances.flatMap(({ name, phase, lives }) => {
    const life = lives.at(-1)
    const subject = `Instance '${name}' is ${phase}`
    if (life?.isAlive !== true) return `${subject}.`
    const waits = awaits.of(life)
    return waits.length === 0
      ? `${subject}, and no wait was found in its code.`
      : section(`${subject}, and has been waiting:`, waits.map(timed))
  })
  const interrupted = instances.flatMap(({ name, lives }) => {
    const waits = lives.flatMap((life) => (life.isAlive ? [] : awaits.of(life)))
    const frames = new Set(waits.map(({ frame }) => frame))
    return section(`Crashes have interrupted instance '${name}':`, [...frames].map(withCode))
  })
  return [
    ...section('The scenario has been waiting:', awaits.of(scenario).map(timed)),
    ...current,
    ...(interrupted.length === 0 ? [] : [...interrupted, lockAdvice]),
  ]
}

/** A client belongs to the process that has created it, and does nothing after the end of that. */
export function describeStaleClients(
  { scenario }: Processes,
  instances: readonly SupervisedInstance[],
): string[] {
  const users = [
    { subject: 'The scenario', lives: [scenario] },
    ...instances.map(({ name, lives }) => ({ subject: `Instance '${name}'`, lives })),
  ]
  return users.flatMap(({ subject, lives }) => {
    const frame = lives.find(({ staleClientAt }) => staleClientAt !== null)?.staleClientAt
    if (frame == null) return []
    return (
      `${subject} has used a Kafka client of an earlier seed or life${frame && ` ${frame}`}. If a module has kept ` +
      "state, pass the application's entry file to start, which loads all modules again for each life."
    )
  })
}

/** The dashes keep test runners from parsing the entries as frames of the error's own stack. */
function section(heading: string, entries: readonly string[]): string[] {
  if (entries.length === 0) return []
  const more = entries.length > shownMax ? [`and at ${entries.length - shownMax} more lines`] : []
  return [heading, ...[...entries.slice(0, shownMax), ...more].map((entry) => `  - ${entry}`)]
}

/** Appends the line of source code that a frame points to. */
function withCode(frame: string): string {
  const [, file = '', line] = /^at (?:.*? \()?(.+):(\d+):\d+\)?$/.exec(frame) ?? []
  try {
    const lines = readFileSync(file.startsWith('file:') ? fileURLToPath(file) : file, 'utf8').split('\n')
    const code = lines[Number(line) - 1]?.trim().slice(0, codeLengthMax)
    return code ? `${frame}\n      ${code}` : frame
  } catch {
    // Evaluated code has no file, and a source map may name one that is not installed.
    return frame
  }
}
