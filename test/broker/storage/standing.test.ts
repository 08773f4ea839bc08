import t from 'tap'
import {
  planOpen,
  type Standing,
  type StandingChange,
  standingAfter,
} from '../../../src/broker/storage/standing.ts'
import { StandingStore } from '../../../src/broker/storage/standing-store.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { SimDisk } from '../../../src/testkit/world/sim-disk.ts'

const key = '00000000-0000-0000-0000-00000000000a-0'
const name = `${key}.3`
const fresh: Standing = { kind: 'new', required: [], isReturned: false, isInDoubt: false }
const voter: Standing = { ...fresh, kind: 'voter', required: ['barrier', 'vote'] }

const changes: readonly StandingChange[] = [
  { type: 'promised', files: ['vote'] },
  { type: 'opened', files: ['barrier'] },
  { type: 'lost', files: ['barrier'] },
  { type: 'diverged', epoch: 7 },
  ...(['diskReplaced', 'diskReturned', 'verified', 'lossAccepted', 'resumed'] as const).map((type) => ({
    type,
  })),
  ...(['emptied', 'caughtUp', 'released', 'forgotten', 'migrated'] as const).map((type) => ({ type })),
]

const textOf = (standing: Standing): string =>
  JSON.stringify(Object.entries({ ...standing, required: standing.required.toSorted() }).sort())

interface Transition {
  /** The shortest way to `before`. */
  readonly path: readonly StandingChange[]
  readonly before: Standing
  readonly change: StandingChange
  readonly after: Standing
}

/** Every legal change of every standing that a new replica can reach. */
function allTransitions(): Transition[] {
  const reached = new Map([[textOf(fresh), { before: fresh as Standing, path: [] as StandingChange[] }]])
  const transitions: Transition[] = []
  for (const { before, path } of reached.values()) {
    for (const change of changes) {
      let after: Standing
      try {
        after = standingAfter(before, change)
      } catch {
        continue
      }
      transitions.push({ path, before, change, after })
      if (!reached.has(textOf(after))) reached.set(textOf(after), { before: after, path: [...path, change] })
    }
  }
  return transitions
}

/** A store on a disk that loses power at the operation that `countdown` names. */
async function storeAfter(path: readonly StandingChange[]) {
  const countdown = { left: Infinity }
  const disk = new SimDisk({
    canLosePower: true,
    onOperation: () => (countdown.left-- === 0 ? 'powerOff' : undefined),
  })
  disk.mount().mkdir('/data')
  disk.syncAll()
  const open = () => new StandingStore(disk.mount(), '/data')
  const store = open()
  for (const change of path) await store.change(name, change)
  return { disk, store, open, countdown }
}

void t.test('each transition is stored, and survives a power loss', async (t) => {
  const transitions = allTransitions()
  const wrong: string[] = []
  for (const { path, change, after } of transitions) {
    const { disk, store, open } = await storeAfter([...path, change])
    const inMemory = store.of(name)
    // The removal of a `diverged-` file needs no sync: if the file returns, it only restricts the replica.
    await disk.mount().syncFolder('/data')
    disk.losePower(new SeededRandom(1))
    if ([inMemory, open().of(name)].some((stored) => textOf(stored) !== textOf(after)))
      wrong.push([...path, change].map(({ type }) => type).join(', '))
  }
  t.strictSame(wrong, [])
  t.equal(new Set(transitions.map(({ after }) => after.kind)).size, 6, 'all kinds are reached')
})

void t.test('only an operator, a deletion or a new start withdraws a promise', async (t) => {
  const withdrawing = allTransitions().filter(
    ({ before, after }) => after.required.length < before.required.length,
  )
  t.strictSame(
    new Set(withdrawing.map(({ change }) => change.type)),
    new Set(['diverged', 'resumed', 'emptied', 'released', 'forgotten']),
  )
})

void t.test('illegal changes are refused', async (t) => {
  const outdated = standingAfter(voter, { type: 'diskReplaced' })
  const diverged = standingAfter(voter, { type: 'diverged', epoch: 7 })
  t.throws(() => standingAfter(outdated, { type: 'opened', files: [] }))
  t.throws(() => standingAfter(outdated, { type: 'diskReturned' }))
  t.throws(() => standingAfter(voter, { type: 'caughtUp' }))
  t.throws(() => standingAfter(diverged, { type: 'emptied' }), 'only an operator lifts the restriction')
})

void t.test('a power loss never makes a diverging voter new, or an unrestricted stand-in', async (t) => {
  const outcomes = new Set<string>()
  for (let step = 0; step < 20; step++) {
    const { disk, store, open, countdown } = await storeAfter([
      { type: 'promised', files: ['barrier', 'vote'] },
    ])
    countdown.left = step
    const changed = store.change(name, { type: 'diverged', epoch: 7 }).catch(() => {})
    await Promise.race([changed, new Promise((resolve) => setImmediate(resolve))])
    countdown.left = Infinity
    disk.losePower(new SeededRandom(step))
    const standing = open().of(name)
    outcomes.add(standing.kind === 'standIn' ? `standIn from ${standing.divergedEpoch}` : standing.kind)
  }
  t.strictSame([...outcomes].sort(), ['standIn from 7', 'voter'])
})

void t.test('a replica whose disk is replaced while it opens is refused', async (t) => {
  const { disk, store } = await storeAfter([])
  disk.mount().mkdir(`/data/partitions/${name}`)
  disk.mount().open(`/data/partitions/${name}/vote`, 'create').close()
  const refused = t.rejects(store.adopt(name), { name: 'Faulted', source: 'bytes' })
  await store.change(name, { type: 'diskReplaced' })
  await refused
})

void t.test('a release retires earlier incarnations too, until the topic is deleted', async (t) => {
  const { store } = await storeAfter([{ type: 'released' }])
  await store.change(`${key}.2`, { type: 'released' })
  const kinds = () => [key, name, `${key}.4`].map((one) => store.of(one).kind)
  t.strictSame(kinds(), ['retired', 'retired', 'new'])
  t.strictSame(store.released(), [name])
  store.pruneRetired(() => false)
  t.strictSame(kinds(), ['new', 'new', 'new'])
})

void t.test('an accepted loss gives up as little as it can', async (t) => {
  const found = { hasFiles: true, isOrphaned: false, isOnlyReplica: false }
  const empty = { ...found, hasFiles: false }
  t.strictSame(planOpen(voter, 0, found), ['intact', 'resumed', 'standIn'])
  t.strictSame(planOpen(voter, 0, empty), ['intact', 'standIn'])
  t.strictSame(planOpen(voter, 5, { ...found, isOnlyReplica: true }), ['intact', 'salvaged'])
  t.strictSame(planOpen(voter, 'discard', found), ['startOver'])
  t.strictSame(planOpen({ ...fresh, kind: 'retired' }, 0, empty), ['standIn'], 'a used id is not new')
  t.strictSame(planOpen(fresh, 0, { ...empty, isOrphaned: true }), ['standIn'], 'nor is that of an orphan')
})
