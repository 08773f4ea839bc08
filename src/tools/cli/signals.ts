/**
 * One Ctrl-C can arrive as several signals. A terminal signals the whole process group, and a parent in that group, such
 * as npm, also forwards what it receives. Node does not tell who has sent a signal, so duplicates are recognized by time.
 */
import { NodeClock } from '../../io/node-clock.ts'
import type { Clock } from '../../io/world.ts'
import { onHangup } from './hangup.ts'

type SignalListener = (signal: NodeJS.Signals) => void

const duplicateWindowMs = 500

/** Returns a signal listener that calls `listener`, and then ignores signals for half a second. */
export function withoutDuplicates<Args extends unknown[]>(
  listener: (...args: Args) => void,
  clock: Clock = new NodeClock(),
): (...args: Args) => void {
  let isIgnoring = false
  return (...args) => {
    if (isIgnoring) return
    isIgnoring = true
    // After a stall, the event loop runs timers before it delivers pending signals, so the window ends after those.
    clock.setTimer(duplicateWindowMs, () => clock.soon(() => (isIgnoring = false)))
    listener(...args)
  }
}

/** Calls `stop` on the first of `signals`. A second one, unless it is a duplicate, ends the process with `exitCode`. */
export function onStopSignal(
  signals: readonly NodeJS.Signals[],
  exitCode: number,
  stop: SignalListener,
): void {
  let isStopping = false
  const listener = withoutDuplicates((signal: NodeJS.Signals) => {
    if (isStopping) process.exit(exitCode)
    isStopping = true
    stop(signal)
  })
  onSignals(signals, listener)
}

/** As `process.on`, but honors `nohup`. */
export function onSignals(signals: readonly NodeJS.Signals[], listener: SignalListener): void {
  for (const signal of signals) {
    if (signal === 'SIGHUP') onHangup(() => listener(signal))
    else process.on(signal, () => listener(signal))
  }
}
