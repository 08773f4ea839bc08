/** What a cluster runs on: this machine, or a simulation in which a seed determines everything. */
import { type KitCluster, publishKitCluster } from '../../../client/internal.ts'
import { BufferPool } from '../../base/buffer-pool.ts'
import { ForwardingDisk } from '../../io/forwarding-disk.ts'
import { NodeNet } from '../../io/node-net.ts'
import { nodeWorld } from '../../io/node-world.ts'
import { isTestProcess, keepAlive } from '../../io/test-runner.ts'
import type { Clock, Disk, File, RemoveOptions, World } from '../../io/world.ts'
import { SeededRandom } from '../world/seeded-random.ts'
import { SimDisk } from '../world/sim-disk.ts'
import { SimNet } from '../world/sim-net.ts'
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
  processOf(nodeId: number): Pick<World, 'net' | 'random' | 'buffers' | 'objectStore'>
  /** Keeps the process alive until the returned function is called. */
  keepAlive(): () => void
  /**
   * Shares `cluster` with this process's clients of these ports, until the returned function is called. Absent in a
   * simulation, where the whole application follows the cluster's clock.
   */
  publish?(ports: readonly number[], cluster: KitCluster): () => void
}

/** Takes the place of `dataDir`. */
export const memoryDirectory = '/memory'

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
    diskOf: (_, clock) => world.disk ?? (dataDir === undefined ? new MemoryDisk(clock) : nodeWorld().disk),
    processOf: () => {
      const { random, buffers } = nodeWorld()
      const net = world.net ?? new NodeNet({ keepsAlive: !isTestProcess() })
      const { objectStore } = world
      return {
        net,
        random: world.random ?? random,
        buffers: world.buffers ?? buffers,
        ...(objectStore && { objectStore }),
      }
    },
    keepAlive,
    publish: publishKitCluster,
  }
}

/** Keeps the data directory in memory. What settings name, such as key stores and a store's directory, is on the real disk. */
class MemoryDisk extends ForwardingDisk {
  readonly #memory: Disk
  readonly #real = nodeWorld().disk

  constructor(clock: Clock) {
    const memory = new SimDisk({ clock }).mount()
    super(memory)
    this.#memory = memory
  }

  override open(path: string, mode: 'read' | 'write' | 'create'): File {
    return this.#diskOf(path).open(path, mode)
  }
  override mkdir(path: string): void {
    this.#diskOf(path).mkdir(path)
  }
  override denyOthers(path: string): boolean {
    return this.#diskOf(path).denyOthers?.(path) === true
  }
  override list(path: string): string[] {
    return this.#diskOf(path).list(path)
  }
  override stat(path: string): ReturnType<Disk['stat']> {
    return this.#diskOf(path).stat(path)
  }
  override rename(from: string, to: string): void {
    this.#diskOf(from).rename(from, to)
  }
  override remove(path: string, options?: RemoveOptions): void {
    this.#diskOf(path).remove(path, options)
  }
  override syncFolder(path: string): Promise<void> {
    return this.#diskOf(path).syncFolder(path)
  }

  #diskOf(path: string): Disk {
    return path === '/' || `${path}/`.startsWith(`${memoryDirectory}/`) ? this.#memory : this.#real
  }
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
