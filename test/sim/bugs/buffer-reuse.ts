/**
 * Buffers of the pool that are reused while they are still needed. In the simulation they are overwritten at
 * once, see test/support/poisoned-buffers.ts.
 */
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import * as violations from './violations.ts'

/** Batches are served from memory, which is very small. */
const smallTail = (plan: Plan): Plan => {
  const tail = { 'lograft.tail.bytes.max': 2000, tailBatchBytesMin: 1 }
  return { ...plan, settings: { ...plan.settings, ...tail } }
}

export const bufferReuseBugs: readonly Bug[] = [
  {
    name: 'a buffer is reused before the log has written it',
    caughtBy: violations.releasedBuffer,
    seed: 0,
    edits: [
      edit('log/append-queue', 'retain(bytes);', ''),
      edit('log/append-queue', 'releaseAll(write.batches);', ''),
      edit('log/append-queue', 'releaseAll(inFlight.batches);', ''),
    ],
  },
  {
    name: 'a buffer is reused before a follower has appended it',
    caughtBy: violations.releasedBuffer,
    seed: 0,
    edits: [
      edit('replica/replica-host', 'retainAll(message.entries.batches);', 'void 0;'),
      edit('replica/quorum-member', 'releaseAll(operation.entries.batches);', ''),
    ],
  },
  {
    name: 'a buffer is reused before the second follower has been sent it',
    caughtBy: violations.releasedBuffer,
    seed: 0,
    edits: [edit('replica/follower-reads', 'retainAll(read.entries.batches);', 'void 0;')],
  },
  {
    name: 'a buffer is reused while a consumer reads it',
    caughtBy: violations.releasedBuffer,
    seed: 0,
    scenario: smallTail,
    edits: [edit('log/read/hot-tail', 'retain(batch.bytes);', '')],
  },
]
