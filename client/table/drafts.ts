import type { StrippedSlot } from '../base/stripped-property.ts'
import type { StateText } from './table-model.ts'

/** The states that a round has decided but not written yet, and the keys on which its decisions depend. */
export class Drafts {
  readonly partition: number
  /** By the id of the key. */
  readonly texts = new Map<string, StateText>()
  /** What each of those texts lacks of the latest value that the round writes. */
  readonly losses = new Map<string, StrippedSlot>()
  readonly readIds = new Set<string>()
  /** Whether a decision may depend on any key. */
  readsAll = false
  /** Why the running `decide` was refused a read. Its update fails even if it catches this error. */
  refusal: Error | null = null

  constructor(partition: number) {
    this.partition = partition
  }

  /** Returns the state of a key as the round's next decision sees it. */
  read(id: string, stored: StateText): StateText {
    this.readIds.add(id)
    return this.texts.has(id) ? this.texts.get(id) : stored
  }
}
