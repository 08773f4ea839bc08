/** Remembers where a life-cycle run has destroyed files, so that no other replica passes for lost. */
import { brokerOf } from '../../../src/base/member.ts'

export class Losses {
  readonly #disks = new Set<number>()
  readonly #replicas = new Set<string>()

  addDisk(node: number): void {
    this.#disks.add(node)
  }

  addReplica(quorum: string, node: number): void {
    this.#replicas.add(`${quorum} ${node}`)
  }

  mayHaveHit(quorum: string, member: number): boolean {
    const node = brokerOf(member)
    return this.#disks.has(node) || this.#replicas.has(`${quorum} ${node}`)
  }
}
