import type { Proposed, Replica } from './replica.ts'

/** `Replica.onCommitted` as a promise, which rejects with the refusal. */
export function whenCommitted(
  replica: Pick<Replica, 'onCommitted'>,
  { endOffset, epoch }: Pick<Proposed, 'endOffset' | 'epoch'>,
): Promise<void> {
  return new Promise((resolve, reject) => {
    replica.onCommitted(endOffset, epoch, (refused) => (refused === null ? resolve() : reject(refused)))
  })
}
