import t from 'tap'
import { emptyBatch, emptyBatchOffsetsMax } from '../../src/records/empty-batch.ts'
import type { Replica } from '../../src/replica/replica.ts'
import { restoreManifest } from '../../src/replica/restore-manifest.ts'
import { flush, startEpoch } from '../log/fixture.ts'
import { Store } from '../log/wal/fixture.ts'
import { whole } from '../support/whole.ts'

t.test('an interrupted restore continues while its empty batches are only in memory', async (t) => {
  const store = new Store({ partitions: 1 })
  await store.start()
  const { log } = store.first
  startEpoch(log)
  store.fault = ({ kind, path }) =>
    kind === 'write' && path.endsWith('.log') ? { code: 'ENOSPC' } : undefined
  log.append(emptyBatch(0, emptyBatchOffsetsMax, 1))
  await flush(log)
  t.not(log.unwrittenBytes, 0)
  const changes: unknown[] = []
  const replica = { log, isReady: true, epoch: 1, changeManifest: (change: unknown) => changes.push(change) }
  await restoreManifest(replica as unknown as Replica, { start: log.end, entries: [], epochs: [] })
  t.match(changes, whole([{ type: 'replaced' }]))
})
