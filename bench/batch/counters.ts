/** Reads the allocations and instructions of running brokers. All values are sums over the processes. */
import { execFile } from 'node:child_process'
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'

export const probeSocketOf = (pid: number) => join(tmpdir(), `probe-${pid}`)

/** Asks probe.ts. */
export async function allocatedBytesOf(pids: readonly number[]): Promise<number> {
  const counts = await Promise.all(pids.map((pid) => text(connect(probeSocketOf(pid)))))
  return counts.reduce((sum, count) => sum + Number(count), 0)
}

/** The command that runs Node. Counting is slow, so it is off until `startCounting`. */
export const callgrindCommand = () => [
  'valgrind',
  '--quiet',
  '--tool=callgrind',
  '--instr-atstart=no',
  '--separate-threads=yes',
  '--fair-sched=yes',
  `--callgrind-out-file=${join(tmpdir(), 'callgrind-%p')}`,
]

export const callgrindEnvironment = {
  BENCH_IN_VALGRIND: '1',
  // Callgrind counts `rep movsb` and `rep stosb` once for each byte, so glibc has to copy and fill with vectors.
  GLIBC_TUNABLES: 'glibc.cpu.x86_rep_movsb_threshold=0x7fffffff:glibc.cpu.x86_rep_stosb_threshold=0x7fffffff',
}

const tellCallgrind = (pids: readonly number[], ...command: string[]) =>
  Promise.all(
    pids.map((pid) => promisify(execFile)('vgdb', [`--pid=${pid}`, ...command], { timeout: 300_000 })),
  )

export const startCounting = (pids: readonly number[]) => tellCallgrind(pids, 'instrumentation', 'on')

export interface Instructions {
  readonly eventLoop: number
  readonly otherThreads: number
}

/** Counts the instructions during `work`, without those of the kernel. */
export async function countInstructions(
  pids: readonly number[],
  work: () => Promise<void>,
): Promise<Instructions> {
  await tellCallgrind(pids, 'zero')
  await work()
  await tellCallgrind(pids, 'dump')
  const counts = { eventLoop: 0, otherThreads: 0 }
  // A dump has a file for each thread: callgrind-PID.DUMP-THREAD.
  for (const name of readdirSync(tmpdir()).filter((one) => /^callgrind-\d+\.\d+-\d+$/.test(one))) {
    const path = join(tmpdir(), name)
    const [, total] = /^totals: (\d+)/m.exec(readFileSync(path, 'latin1')) ?? []
    if (total === undefined) throw new Error(`${path} has no total`)
    counts[name.endsWith('-01') ? 'eventLoop' : 'otherThreads'] += Number(total)
    rmSync(path)
  }
  if (counts.eventLoop === 0) throw new Error('callgrind has counted no instructions')
  return counts
}
