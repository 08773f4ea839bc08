/** A batch after a control entry waits for a sync of the control log, and a slow disk can fall behind such pairs. */
import t from 'tap'
import { append, Bench, flush, startEpoch, votersControlEntry } from '../fixture.ts'

t.test('a sync does not wait for entries that are appended after it has begun', async (t) => {
  let onSync = (): void => {}
  const bench = new Bench({ onOperation: ({ kind }) => void (kind === 'sync' && queueMicrotask(onSync)) })
  const log = await bench.open()
  startEpoch(log)
  await flush(log)

  let pairsLeft = 100
  const appendPair = (): void => {
    if (pairsLeft === 0) return
    pairsLeft--
    log.appendControlEntry(votersControlEntry([1, 2]), log.lastEpoch)
    append(log, { count: 1 })
    log.stage()
  }
  appendPair()
  appendPair()
  const { endPosition } = log
  onSync = appendPair
  t.ok((await log.sync()) >= endPosition)
  t.ok(pairsLeft > 50, 'the stream has not ended yet')

  pairsLeft = 0
  await bench.clock.advance(100)
  t.equal(log.readablePosition, log.endPosition, 'the later entries are written without a further sync')
})
