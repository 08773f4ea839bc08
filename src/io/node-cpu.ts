import { openSync, readSync } from 'node:fs'

/** CPU time since the start. */
export interface CpuTime {
  readonly usedMs: number
  /** The time in which the thread was ready to run and had no CPU. 0 where the system does not report it. */
  readonly waitedMs: number
}

const space = 0x20
const zero = 0x30

let read: (() => CpuTime) | undefined

/** The CPU time of this thread on Linux, and that of the process elsewhere. One call takes 10 us. */
export function cpuTime(): CpuTime {
  read ??= cpuClock()
  return read()
}

function cpuClock(): () => CpuTime {
  const file = openSchedule()
  if (file === null) return ofProcess
  const text = Buffer.alloc(128)
  return () => {
    // The fields are nanoseconds on a CPU, nanoseconds in the run queue, and time slices (Linux,
    // Documentation/scheduler/sched-stats).
    readSync(file, text, 0, text.length, 0)
    return { usedMs: integerAt(text, 0) / 1e6, waitedMs: integerAt(text, text.indexOf(space) + 1) / 1e6 }
  }
}

/** Parses the integer at `start` without creating a string, because a busy broker calls this 200 times a second. */
function integerAt(text: Buffer, start: number): number {
  let value = 0
  for (let at = start; (text[at] ?? 0) >= zero; at++) value = value * 10 + ((text[at] as number) - zero)
  return value
}

function openSchedule(): number | null {
  try {
    return openSync('/proc/thread-self/schedstat', 'r')
  } catch {
    // Other systems have no such file, and a sandbox may hide it.
    return null
  }
}

function ofProcess(): CpuTime {
  const { user, system } = process.cpuUsage()
  return { usedMs: (user + system) / 1000, waitedMs: 0 }
}
