/** What can be wrong with the sick broker. */
import { execFileSync } from 'node:child_process'
import type { Network } from '../../test/nemesis/network.ts'
import type { Scenario } from '../benchmark.ts'
import type { Device, FileSystem } from './device.ts'

export interface Victim {
  readonly id: number
  readonly pid: number
  readonly device: Device
  readonly network: Network
}

export interface Fault extends Scenario {
  /** A hang is repeated, and judged by the longest wait. A lasting fault is judged by the median. */
  readonly kind: 'hang' | 'lasting'
  readonly fileSystem: FileSystem
  /** Starts the fault, and returns the function that ends it. */
  inject(victim: Victim): () => void
}

const flushMs = 200
const starvation = { periodMs: 500, runningMs: 100 }
const lossPercent = 15

function hang({ device }: Victim) {
  device.hang()
  return () => device.resume()
}

function slowDown({ device }: Victim) {
  device.delayFlushes(flushMs)
  return () => device.delayFlushes(0)
}

/** A CPU quota would not do: under a light load, a broker may never exhaust it. */
function starve({ pid }: Victim) {
  let timer: NodeJS.Timeout
  function enter(isRunning: boolean): void {
    const { periodMs, runningMs } = starvation
    process.kill(pid, isRunning ? 'SIGCONT' : 'SIGSTOP')
    timer = setTimeout(enter, isRunning ? runningMs : periodMs - runningMs, !isRunning)
  }
  enter(false)
  return () => {
    clearTimeout(timer)
    process.kill(pid, 'SIGCONT')
  }
}

/** Both ends of the link drop packets on arrival, so that TCP is not told. Small kernels lack netem, but have BPF. */
function losePackets({ id, network }: Victim) {
  const threshold = Math.round((2 ** 32 * lossPercent) / 100)
  // In classic BPF: load a random number; if it is above the threshold, return TC_ACT_OK, or else TC_ACT_SHOT.
  const bytecode = `4,32 0 0 4294963256,37 0 1 ${threshold},6 0 0 0,6 0 0 2`
  function atBothEnds(object: string, verb: string, ...args: string[]): void {
    const [enter = '', ...flags] = network.prefixOf(id)
    execFileSync('tc', [object, verb, 'dev', `v${id}`, ...args])
    execFileSync(enter, [...flags, 'tc', object, verb, 'dev', 'eth0', ...args])
  }
  atBothEnds('qdisc', 'add', 'clsact')
  atBothEnds('filter', 'add', 'ingress', 'protocol', 'ip', 'bpf', 'direct-action', 'bytecode', bytecode)
  return () => atBothEnds('qdisc', 'del', 'clsact')
}

const lasting = { kind: 'lasting', fileSystem: 'ext4' } as const

export const sicknesses: readonly Fault[] = [
  { name: 'hung-ext4', title: 'hung disk, ext4', kind: 'hang', fileSystem: 'ext4', inject: hang },
  { name: 'hung-xfs', title: 'hung disk, XFS', kind: 'hang', fileSystem: 'xfs', inject: hang },
  { ...lasting, name: 'slow-disk', title: `${flushMs} ms for a disk flush`, inject: slowDown },
  { ...lasting, name: 'cpu', title: 'a fifth of the CPU time', inject: starve },
  { ...lasting, name: 'loss', title: `${lossPercent}% packet loss`, inject: losePackets },
]
