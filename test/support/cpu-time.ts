import { existsSync, readFileSync } from 'node:fs'

/** Returns the CPU time of a process or of its main thread; the real time where the system does not tell. */
export function cpuMs(pid: number | undefined, of: 'process' | 'main thread' = 'process'): number {
  const path = of === 'process' ? `/proc/${pid}/stat` : `/proc/${pid}/task/${pid}/stat`
  if (!existsSync(path)) return performance.now()
  const stat = readFileSync(path, 'latin1')
  // The fields after the name, which may contain spaces: utime and stime in hundredths of a second, see
  // proc(5).
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[11]) + Number(fields[12])) * 10
}
