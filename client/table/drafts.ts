import type { StateText } from './table-model.ts'

/** The states that a round has decided but not written yet, and the keys on which its decisions depend. */
export class Drafts {
  /** By the id of the key. */
  readonly texts = new Map<string, StateText>()
  /** null once a decision has read the whole table. */
  readIds: Set<string> | null = new Set()

  constructor(readonly partition: number) {}

  /** Returns the state of a key as the round's next decision sees it. */
  read(id: string, stored: StateText): StateText {
    this.readIds?.add(id)
    return this.texts.has(id) ? this.texts.get(id) : stored
  }

  readAll(): void {
    this.readIds = null
  }
}
