/** Tests where the retention timeline draws segments and offsets. */
import t from 'tap'
import { whole } from '../support/whole.ts'
import { importConsole } from './import-console.ts'

interface Block {
  readonly state: string
  readonly left: number
  readonly right: number
}

const { blocksOf, positionOfOffset } = await importConsole<{
  blocksOf(timeline: object, axisMs: number): Block[]
  positionOfOffset(blocks: Block[], offset: number): number
}>('pages/retention/bar-layout.ts')

/** Lays out segments of ten offsets each. A segment is given by the ages of its oldest and its newest record. */
function blocksFor(ages: readonly (readonly [oldest: number, newest: number])[], more: object = {}): Block[] {
  const segments = ages.map(([oldestAgeMs, ageMs], at) => ({
    ...{ baseOffset: 10 * at, endOffset: 10 * at + 10, bytes: 1, heldBy: null },
    ...{ oldestAgeMs, ageMs },
  }))
  const nothing = { logStart: 0 }
  const timeline = { segments, logStart: 0, highWatermark: 10 * ages.length, snapshots: [] }
  return blocksOf({ ...timeline, deletion: nothing, deletionSoon: nothing, ...more }, 1000)
}

const threeSegments = [
  [1000, 750],
  [500, 250],
  [250, 125],
] as const

t.test('segments and offsets are placed by time', async (t) => {
  const blocks = blocksFor(threeSegments)
  t.hasStrict(
    blocks,
    whole([
      { left: 0, right: 0.25 },
      { left: 0.5, right: 0.75 },
      { left: 0.75, right: 0.875 },
    ]),
  )
  t.strictSame(
    [0, 15, 30].map((offset) => positionOfOffset(blocks, offset)),
    [0, 0.625, 0.875],
  )
})

t.test('a burst of segments is drawn as one visible block for each state', async (t) => {
  const burst = Array.from({ length: 1000 }, () => [0, 0] as const)
  const [deleted, kept, ...others] = blocksFor(burst, { deletion: { logStart: 5000 } })
  t.hasStrict(
    [deleted, kept],
    whole([
      { state: 'deleted', right: kept?.left },
      { state: 'kept', right: 1 },
    ]),
  )
  t.ok((deleted?.left ?? 1) < 0.98)
  t.strictSame(others, [])
})

t.test('a hold of the whole partition marks the segments that it keeps', async (t) => {
  const statesOf = (heldBy: string) =>
    blocksFor(threeSegments, { outlook: { heldBy }, snapshots: [{ offset: 20 }] }).map(({ state }) => state)
  t.strictSame(statesOf('newer records'), ['held', 'kept', 'kept'])
  t.strictSame(statesOf('pinned group'), ['held', 'held', 'kept'])
  t.strictSame(statesOf('no snapshot'), ['held', 'held', 'held'])
})
