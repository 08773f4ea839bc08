/**
 * Buffers of the pool that are reused while they are still needed. In the simulation they are overwritten at
 * once, see test/support/poisoned-buffers.ts.
 */
import { type Bug, edit } from './bug.ts'
import * as violations from './violations.ts'

export const bufferReuseBugs: readonly Bug[] = [
  {
    name: 'a buffer is reused before the log has written it',
    caughtBy: violations.releasedBuffer,
    seed: 0,
    edits: [
      edit('log/tail/append-queue', 'retain(bytes);', ''),
      edit('log/tail/append-queue', 'releaseAll(write.batches);', ''),
    ],
  },
  {
    name: 'a buffer is reused before a follower has appended it',
    caughtBy: violations.releasedBuffer,
    seed: 0,
    edits: [
      edit('replica/replica-host', 'retainAll(message.entries.batches);', 'void 0;'),
      edit('replica/raft-driver', 'releaseAll(entries.batches);', ''),
    ],
  },
  {
    name: 'a buffer is reused before the second follower has been sent it',
    caughtBy: violations.releasedBuffer,
    seed: 0,
    edits: [edit('replica/follower-reads', 'retainAll(read.entries.batches);', 'void 0;')],
  },
]
