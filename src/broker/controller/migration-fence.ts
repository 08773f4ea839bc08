/** Orders the writes of migrations with the promotions that end them (docs/internals/client-and-tools.md#migration). */

import { Refused } from '../../base/errors.ts'
import type { MigrationReport, Promotion } from '../../machines/cluster/commands.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { Commands } from './commands.ts'

export interface MigrationFenceOptions {
  readonly image: Readonly<ClusterState>
  readonly commands: Pick<Commands, 'execute' | 'catchUp'>
  readonly calls: Pick<PeerCalls, 'call' | 'serve'>
  readonly peers: Pick<ClusterPeers, 'isAlive'>
}

export class MigrationFence {
  readonly #options: MigrationFenceOptions
  /** The admitted writes that are in progress. */
  readonly #writes = new Set<Promise<unknown>>()
  /** The topics whose first write by a producer is on its way to the controller. */
  readonly #marking = new Set<string>()

  constructor(options: MigrationFenceOptions) {
    this.#options = options
    options.calls.serve(peerCalls.drainMigrations, async () => {
      await options.commands.catchUp()
      await Promise.allSettled([...this.#writes])
    })
  }

  /**
   * Runs a write of a migration, which must check the image before its first await. The image then has every earlier
   * promotion, and every later promotion waits for the write.
   * @throws Refused if the controller cannot be reached
   */
  async admit<T>(write: () => T | Promise<T>): Promise<T> {
    await this.#options.commands.catchUp()
    const running = Promise.resolve(write())
    this.#writes.add(running)
    return await running.finally(() => this.#writes.delete(running))
  }

  /** Whether a migration may change what belongs to no topic, such as a schema. */
  isCopying(id: string): boolean {
    const { copies } = this.#options.image
    const migration = copies.migrations.get(id)
    return migration === undefined || copies.phaseOf(migration) === 'copying'
  }

  /** @throws Refused */
  async report(report: Omit<MigrationReport, 'type'>): Promise<void> {
    await this.#options.commands.execute({ type: 'reportMigration', ...report })
  }

  /** Resolves with the brokers that are down. They admit no write before they have the promotion. @throws Refused */
  async promote(promotion: Omit<Promotion, 'type'>): Promise<number[]> {
    const { image, commands, calls, peers } = this.#options
    await commands.execute({ type: 'promoteTopics', ...promotion })
    const drain = async (id: number): Promise<number[]> => {
      try {
        await calls.call(id, peerCalls.drainMigrations, {})
        return []
      } catch (error) {
        if (!(error instanceof Refused)) throw error
        if (!peers.isAlive(id)) return [id]
        throw new Refused(
          'REQUEST_TIMED_OUT',
          `broker ${id} has not confirmed the promotion: ${error.detail}`,
        )
      }
    }
    return (await Promise.all([...image.brokers.keys()].map(drain))).flat()
  }

  /** Records that a producer writes to a copy. The producer does not wait, so that it does not depend on the controller. */
  markWritten(topic: string): void {
    if (this.#marking.has(topic)) return
    this.#marking.add(topic)
    // After a failure, the topic's next write tries again.
    const done = (): void => void this.#marking.delete(topic)
    this.#options.commands.execute({ type: 'markWritten', topic }).then(done, done)
  }
}
