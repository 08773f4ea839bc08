/** What a cluster runs on: this machine, or a simulation in which a seed determines everything. */
import { BufferPool } from '../base/buffer-pool.ts'
import { NodeNet } from '../io/node-net.ts'
import { nodeWorld } from '../io/node-world.ts'
import { isTestProcess, keepAlive } from '../io/test-runner.ts'
import type { Clock, Disk, World } from '../io/world.ts'
import { SeededRandom } from '../sim/seeded-random.ts'
import { SimDisk } from '../sim/sim-disk.ts'
import { SimNet } from '../sim/sim-net.ts'
import type { ClusterOptions } from './options.ts'

export interface Platform {
  readonly clock: Clock
  /** The network between the brokers, on which each is `peerHostOf` its id. */
  readonly peers: SimNet
  /** The address on which a broker listens for clients. */
  hostOf(nodeId: number): string
  /** Called once for each broker. `clock` is the cluster's, which a test may advance. */
  diskOf(nodeId: number, clock: Clock): Disk
  /** Called for each start of a broker. */
  processOf(nodeId: number): Pick<World, 'net' | 'random' | 'buffers'>
  /** Keeps the process alive until the returned function is called. */
  keepAlive(): () => void
}

/** Takes the place of `dataDir`. */
export const memoryFolder = '/memory'

export const peerHostOf = (nodeId: number): string => `node-${nodeId}`

/** Clients use real sockets. Brokers talk to each other over a network inside the process. */
export function nodePlatform({ world = {}, dataDir, nodes = 1 }: ClusterOptions): Platform {
  const clock = world.clock ?? nodeWorld().clock
  // Node's timers take a millisecond at least, which would be most of the time of each replicated write.
  const withoutLatency: Clock = {
    now: () => clock.now(),
    monotonic: () => clock.monotonic(),
    soon: (callback) => clock.soon(callback),
    setTimer: (delayMs, callback) =>
      delayMs > 0 ? clock.setTimer(delayMs, callback) : soonTimer(clock, callback),
  }
  const shape = { delayMs: 0, jitterMs: 0, splitChance: 0 }
  return {
    clock,
    peers: new SimNet({ clock: withoutLatency, random: new SeededRandom(nodes), shape }),
    hostOf: () => '127.0.0.1',
    diskOf: (_, clock) => world.disk ?? (dataDir === undefined ? memoryDisk(clock) : nodeWorld().disk),
    processOf: () => {
      const { random, buffers } = nodeWorld()
      const net = world.net ?? new NodeNet({ keepsAlive: !isTestProcess() })
      return { net, random: world.random ?? random, buffers: world.buffers ?? buffers }
    },
    keepAlive,
  }
}

/** The files that settings name, such as key stores, are on the real disk all the same. */
function memoryDisk(clock: Clock): Disk {
  const memory = new SimDisk({ clock }).mount()
  const real = nodeWorld().disk
  const [open, stat] = [memory.open.bind(memory), memory.stat.bind(memory)]
  const isInMemory = (path: string): boolean => `${path}/`.startsWith(`${memoryFolder}/`)
  memory.open = (path, mode) =>
    mode !== 'read' || isInMemory(path) ? open(path, mode) : real.open(path, mode)
  memory.stat = (path) => (isInMemory(path) ? stat(path) : real.stat(path))
  return memory
}

function soonTimer(clock: Clock, callback: () => void): { cancel(): void } {
  let isCancelled = false
  clock.soon(() => isCancelled || callback())
  return {
    cancel: () => {
      isCancelled = true
    },
  }
}

/** No real I/O, time or randomness. Clients connect through `net.at(ANY_OTHER_HOST)`. */
export function simulatedPlatform({
  clock,
  net,
  random,
}: {
  clock: Clock
  net: SimNet
  random: SeededRandom
}): Platform {
  let starts = 0
  return {
    clock,
    peers: net,
    hostOf: peerHostOf,
    diskOf: (_, clock) => new SimDisk({ clock }).mount(),
    processOf: (nodeId) => ({
      net: net.at(peerHostOf(nodeId)),
      // Each start draws different numbers; otherwise two starts would create the same ids.
      random: random.fork(`start ${++starts}`),
      buffers: new BufferPool({ bytesMax: 0, sizeMin: 0 }),
    }),
    keepAlive: () => () => {},
  }
}
