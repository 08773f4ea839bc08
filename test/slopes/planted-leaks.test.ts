// @slow measures three leaking brokers
// @units
/** The short form of the slope tests finds leaks. */
import t from 'tap'
import { edit } from '../sim/bugs/bug.ts'
import { selectedUnits } from '../support/units.ts'
import { runProbe, timeoutMs } from './run-probe.ts'

t.setTimeout(timeoutMs)

const ringWithIterator = 'new (class extends Set { hand = this.values() })()'

const leaks = [
  {
    name: 'the file pool holds an iterator that never advances',
    operation: 'syncs',
    resource: 'heap',
    edits: ['#clean', '#dirty'].map((ring) =>
      edit('log/files/file-pool', `${ring} = new ClockRing()`, `${ring} = ${ringWithIterator}`),
    ),
  },
  {
    name: 'the server remembers closed connections',
    operation: 'connections',
    resource: 'heap',
    edits: [edit('server/server', 'this.#connections.delete(connection)', '')],
  },
  {
    name: 'a segment does not close its file',
    operation: 'topics',
    resource: 'descriptors',
    edits: [edit('log/segment/segment', 'this.file.close()', '')],
    skip: process.platform === 'win32' && 'platform: Windows does not list descriptors',
  },
] as const

for (const leak of selectedUnits(leaks)) {
  t.test(leak.name, { timeout: timeoutMs, skip: 'skip' in leak && leak.skip }, async (t) => {
    const plan = {
      suite: 'single',
      operations: [leak.operation],
      scale: 1,
      giveUpAfter: { rounds: 8, ms: 0 },
    }
    for await (const { growing, slope, samples } of runProbe(t, plan, leak.edits))
      t.ok(growing.includes(leak.resource), `${leak.resource}: ${slope[leak.resource]} for each step`, {
        samples,
      })
  })
}
