/**
 * Makes `nohup` work. Node resets an ignored SIGHUP before a program runs, so that setting cannot be read. What remains of
 * `nohup` is a process that has a controlling terminal, but no standard stream on it. Such a process ignores the SIGHUP
 * that coincides with the loss of its terminal. Any other SIGHUP was sent on purpose, and counts.
 */
import { closeSync, constants, fstatSync, openSync } from 'node:fs'
import { isatty } from 'node:tty'
import { NodeClock } from '../../io/node-clock.ts'
import type { Clock } from '../../io/world.ts'

/** How far apart the signal and the loss may be. A shell may signal its jobs before it exits, or after the hangup. */
const coincidenceMs = 2000
const pollMs = 500

export function onHangup(listener: () => void): void {
  process.on(
    'SIGHUP',
    isUnderNohup() ? unlessTerminalCloses(listener, hasTerminal, new NodeClock()) : listener,
  )
}

/** For a command that leaves SIGHUP at its default, which is to end the process. */
export function honorNohup(): void {
  if (isUnderNohup()) onHangup(() => process.removeAllListeners('SIGHUP').kill(process.pid, 'SIGHUP'))
}

export function unlessTerminalCloses(listener: () => void, isOpen: () => boolean, clock: Clock): () => void {
  let isLongClosed = false
  const poll = (): void => {
    if (isOpen()) clock.setTimer(pollMs, poll)
    // After a stall, the event loop runs timers before it delivers pending signals.
    else clock.setTimer(coincidenceMs, () => clock.soon(() => (isLongClosed = true)))
  }
  poll()
  return () => {
    if (isLongClosed) listener()
    else clock.setTimer(coincidenceMs, () => isOpen() && listener())
  }
}

function isUnderNohup(): boolean {
  // The nohup of macOS leaves stdin alone.
  const streams = process.platform === 'linux' ? [0, 1, 2] : [1, 2]
  // Sockets lead to a parent that runs on Node, which does not outlive the terminal.
  const isAttached = (fd: number): boolean => isatty(fd) || fstatSync(fd).isSocket()
  return process.platform !== 'win32' && !streams.some(isAttached) && hasTerminal()
}

function hasTerminal(): boolean {
  try {
    closeSync(openSync('/dev/tty', constants.O_RDONLY | constants.O_NONBLOCK))
    return true
  } catch (error) {
    // A shortage of descriptors says nothing about the terminal.
    return ['EMFILE', 'ENFILE'].includes((error as NodeJS.ErrnoException).code ?? '')
  }
}
