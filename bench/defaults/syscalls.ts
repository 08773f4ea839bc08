/** Counts system calls with the kernel's tracepoints. Unlike strace, `perf stat` barely slows a broker, so its batching stays the same. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'

const entries = (...calls: string[]) => calls.map((call) => `syscalls:sys_enter_${call}`)

const directIo = 'iomap:iomap_dio_rw_begin'
/** IOCB_DSYNC, which leaves out the scrubber's direct reads. */
const durableOnly = ['--filter', 'ki_flags & 2']

const events = {
  /** lograft's direct writes are durable, so each counts as a sync, too. */
  syncs: [...entries('fsync', 'fdatasync', 'msync'), directIo],
  /** To files and sockets. */
  writes: entries('write', 'writev', 'pwrite64', 'pwritev'),
  syscalls: ['raw_syscalls:sys_enter'],
}

export type SyscallCounts = Readonly<Record<keyof typeof events, number>>

const flagsOf = (event: string) => ['-e', event, ...(event === directIo ? durableOnly : [])]
const stat = ['stat', '-x', ',', ...Object.values(events).flat().flatMap(flagsOf)]

/** Tracepoints need Linux, perf, and root or an equivalent permission. */
export function canCountSyscalls(): boolean {
  return spawnSync('perf', [...stat, 'true']).status === 0
}

/** Counts the calls of all threads of the processes during `work`. */
export async function countSyscalls<T>(
  pids: readonly number[],
  work: () => Promise<T>,
): Promise<[T, SyscallCounts]> {
  // perf fails if a thread exits while it attaches, and the JVM's compiler threads come and go.
  for (let attemptsLeft = 2; ; attemptsLeft--) {
    // perf counts for as long as its command runs: `cat` echoes a line once the counters are open, and exits with its input.
    const perf = spawn('perf', [...stat, '-p', pids.join(','), '--', 'cat'])
    const output = text(perf.stderr)
    perf.stdin.on('error', () => {}).write('\n')
    const isCounting = await Promise.race([
      once(perf.stdout, 'data').then(() => true),
      output.then(() => false),
    ])
    if (isCounting) {
      const result = await work().finally(() => perf.stdin.end())
      return [result, parseCounts(await output)]
    }
    if (attemptsLeft === 0) throw new Error(`perf could not attach to the brokers: ${await output}`)
  }
}

/** Parses the lines of `perf stat -x ,`: count, unit, event. @throws when an event is missing */
export function parseCounts(output: string): SyscallCounts {
  const lines = output.split('\n').map((line) => line.split(','))
  const countOf = (event: string) => {
    const count = Number(lines.find(([, , name]) => name === event)?.[0])
    if (Number.isNaN(count)) throw new Error(`perf has not counted ${event}: ${output}`)
    return count
  }
  const sum = (names: readonly string[]) => names.reduce((total, name) => total + countOf(name), 0)
  return { syncs: sum(events.syncs), writes: sum(events.writes), syscalls: sum(events.syscalls) }
}
