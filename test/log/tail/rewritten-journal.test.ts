/** A batch must not reach its segment while the control entry before it is only in a journal whose rename is not durable. */
import t from 'tap'
import { append, Bench, directory, flush, startEpoch, votersControlEntry } from '../fixture.ts'
import { lengthenJournal } from '../long-journal.ts'

t.test('a power loss after the compaction of the journal keeps no batch without its entry', async (t) => {
  for (let seed = 1; seed <= 20; seed++) {
    let onDevice = (_kind: string, _path: string): Promise<void> | void => {}
    const bench = new Bench({
      seed,
      settings: { segmentBytesMax: 1 << 20 },
      device: async ({ kind, path }) => await onDevice(kind, path),
    })
    const log = await bench.open()
    startEpoch(log)
    await lengthenJournal(log)
    append(log)
    await flush(log)
    const { end, endPosition } = log
    await new Promise<void>((resolve) => {
      onDevice = (kind, path) => {
        if (kind === 'sync' && path.includes('journal.') && log.end === end) {
          log.appendControlEntry(votersControlEntry([1, 2]), log.lastEpoch)
          append(log)
          log.stage()
        }
        if (kind !== 'syncFolder' || path !== directory) return
        // The replica stages its log in every turn, also while the directory is synced.
        log.stage()
        resolve()
        return new Promise(() => {})
      }
      void log.advanceLogStart(end - 1)
    })
    onDevice = () => {}
    bench.losePower()
    const back = await bench.open()
    t.ok(back.end === end || back.positionOf(end) === endPosition + 1, `seed ${seed}`)
  }
})
