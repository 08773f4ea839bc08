/**
 * A replica with an empty folder looks like a founding voter. So before it makes its first promise (a vote, or
 * that entries are durable), the file that backs the promise is recorded outside of the folder. From then on the
 * absence of that file means lost state.
 */

/** `barrier` stands for the whole log: it says which journal and segments there must be. */
export const requirableFiles = ['barrier', 'vote'] as const

export type RequirableFile = (typeof requirableFiles)[number]

export interface RequiredFiles {
  has(file: RequirableFile): boolean
  /** The file must be durable already. Resolves when the record is durable, too. @throws Faulted */
  add(file: RequirableFile): Promise<void>
}

/** For a replica whose files nobody keeps track of. */
export const untracked: RequiredFiles = { has: () => true, add: () => Promise.resolve() }
