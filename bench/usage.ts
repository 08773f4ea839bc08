/** The CPU time and memory of processes, as Linux reports them. All values are sums over the processes. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

export interface Usage {
  /** User and system time of all threads. */
  readonly cpuSeconds: number
  readonly peakMegabytes: number
}

const ticksPerSecond = 100
const idleCheck = { ms: 100, cpuSecondsMax: 0.015 }

const sum = (pids: readonly number[], of: (pid: number) => number) =>
  pids.reduce((total, pid) => total + of(pid), 0)

/** A process or a thread. */
interface Task {
  readonly name: string
  readonly cpuSeconds: number
  readonly exitedChildrenCpuSeconds: number
}

function readTask(directory: string): Task {
  const [, name = '', rest = ''] = /\((.*)\) (.*)/s.exec(readFileSync(`${directory}/stat`, 'utf8')) ?? []
  const fields = rest.split(' ')
  return {
    name,
    cpuSeconds: (Number(fields[11]) + Number(fields[12])) / ticksPerSecond,
    exitedChildrenCpuSeconds: (Number(fields[13]) + Number(fields[14])) / ticksPerSecond,
  }
}

export const cpuSecondsOf = (pids: readonly number[]) =>
  sum(pids, (pid) => readTask(`/proc/${pid}`).cpuSeconds)

/** The CPU time of the matching tasks in these directories, by id. */
function cpuSecondsByTask(
  directories: readonly string[],
  matches: (task: Task) => boolean,
): Map<number, number> {
  const found = new Map<number, number>()
  for (const directory of directories) {
    for (const id of readdirSync(directory).map(Number).filter(Number.isInteger)) {
      try {
        const task = readTask(`${directory}/${id}`)
        if (matches(task)) found.set(id, task.cpuSeconds)
      } catch {
        // The task has ended since it was listed.
      }
    }
  }
  return found
}

/** Returns the CPU time of some tasks since the meter was created. */
type Meter = () => number

function meterOf(read: () => Map<number, number>): Meter {
  const before = read()
  return () => [...read()].reduce((total, [id, seconds]) => total + seconds - (before.get(id) ?? 0), 0)
}

/** Meters brokers across restarts. It counts every child of this process that exits, so no other may exit meanwhile. */
export function meterBrokers(cluster: { readonly pids: readonly number[] }): Meter {
  const read = () =>
    cpuSecondsOf(cluster.pids.filter((pid) => existsSync(`/proc/${pid}`))) +
    readTask('/proc/self').exitedChildrenCpuSeconds
  const before = read()
  return () => read() - before
}

/** Meters the JIT compilers of JVMs. There is no meter for other processes. */
export function meterCompiler(pids: readonly number[]): Meter | undefined {
  const read = () =>
    cpuSecondsByTask(
      pids.map((pid) => `/proc/${pid}/task`),
      ({ name }) => /^C[12] Compiler/.test(name),
    )
  return read().size === 0 ? undefined : meterOf(read)
}

/** Resident memory: VmRSS is the current size, and VmHWM the peak. */
export function megabytesOf(pids: readonly number[], field: 'VmRSS' | 'VmHWM'): number {
  const line = new RegExp(`${field}:\\s+(\\d+)`)
  return sum(pids, (pid) => Number(line.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024)
}

/** From files, whether cached or not, and from sockets. */
export const megabytesReadBy = (pids: readonly number[]) =>
  sum(pids, (pid) => Number(/rchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]) / 1e6)

/** Includes what the processes finish shortly after `work`, such as copying to followers. */
export async function withUsage<T>(pids: readonly number[], work: () => Promise<T>): Promise<T & Usage> {
  // This resets VmHWM.
  for (const pid of pids) writeFileSync(`/proc/${pid}/clear_refs`, '5')
  const before = cpuSecondsOf(pids)
  const result = await work()
  await untilIdle(pids, 600)
  return { ...result, cpuSeconds: cpuSecondsOf(pids) - before, peakMegabytes: megabytesOf(pids, 'VmHWM') }
}

/** Waits for work that belongs to no turn, such as creating or deleting a topic. */
export const untilSettled = (pids: readonly number[]) => untilIdle(pids, 10_000)

async function untilIdle(pids: readonly number[], msMax: number): Promise<void> {
  for (let waitedMs = 0; waitedMs < msMax; waitedMs += idleCheck.ms) {
    const before = cpuSecondsOf(pids)
    await sleep(idleCheck.ms)
    if (cpuSecondsOf(pids) - before < idleCheck.cpuSecondsMax * pids.length) return
  }
}
