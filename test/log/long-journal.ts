import type { Log } from '../../src/log/log.ts'
import { append, flush } from './fixture.ts'

/** Appends 200 batches, each with a control entry, so that a deletion of them all rewrites the journal. */
export async function lengthenJournal(log: Log): Promise<void> {
  for (let i = 0; i < 200; i++) {
    append(log)
    log.appendControlEntry({ kind: 'logStart', offset: 0 }, log.lastEpoch)
    await flush(log)
  }
}
