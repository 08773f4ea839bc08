import type { QuorumEvent } from './state-checker.ts'

type Election = Pick<QuorumEvent, 'node' | 'name'>

/** Resolves promises for elections that will happen. */
export class Elections {
  readonly #waiting: { readonly election: Election; readonly resolve: () => void }[] = []

  when(election: Election): Promise<void> {
    return new Promise((resolve) => this.#waiting.push({ election, resolve }))
  }

  won({ node, name }: Election): void {
    for (const { election, resolve } of this.#waiting)
      if (election.node === node && election.name === name) resolve()
  }
}
