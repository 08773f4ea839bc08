import t from 'tap'
import { DiskHealth, type DiskObservation } from '../../src/replica/disk-health.ts'

const hangs = { type: 'missedDeadline', nowMs: 7 } as const
const responds = { type: 'responded' } as const
const peer = (isWorking: boolean) => ({ type: 'peerChecked', broker: 2, isWorking }) as const
const sample = (elapsedMs: number, wellMs: number, isDemoted = false) =>
  ({ type: 'sampled', elapsedMs, wellMs, isDemoted }) as const

function after(...observations: DiskObservation[]): DiskHealth {
  const health = new DiskHealth()
  for (const seen of observations) health.observe(seen)
  return health
}

t.test('a hang makes a disk suspect only if another disk has worked meanwhile', async (t) => {
  t.notOk(after(hangs, peer(false), responds).isSlow)
  t.ok(after(hangs, peer(true), peer(false), responds).isSlow)
  t.ok(after({ type: 'outpaced' }, hangs, responds).isSlow, 'an earlier suspicion remains')
  t.same(after(hangs, peer(true), { ...hangs, nowMs: 9 }).hang, { sinceMs: 7, workingPeers: new Set([2]) })
  t.equal(after(hangs, responds, peer(true)).hang, null)
})

t.test(
  'a suspect disk is trusted after a minute without symptoms, and a degraded one after its demotion',
  async (t) => {
    t.ok(after({ type: 'outpaced' }, sample(59_000, 600_000)).isSlow)
    t.ok(after({ type: 'outpaced' }, sample(600_000, 59_000)).isSlow)
    t.notOk(after({ type: 'outpaced' }, sample(30_000, 0), sample(30_000, 60_000)).isSlow)
    t.ok(after(sample(600_000, 600_000, true)).isSlow)
    t.notOk(after(sample(500, 0, true), sample(500, 60_000)).isSlow)
    t.notOk(after(sample(500, 0)).isSlow)
  },
)

t.test('a fence lasts until the broker has caught up on a disk that responds', async (t) => {
  const fenced = [hangs, peer(true), { type: 'leftBehind' }, responds] as const
  t.ok(after(...fenced).isFenced)
  t.ok(after(...fenced, hangs, { type: 'caughtUp' }).isFenced)
  t.has(after(...fenced, { type: 'caughtUp' }), { isFenced: false, isSlow: true })
})

t.test(
  'the metadata may be outdated from the first working peer until the broker has caught up',
  async (t) => {
    const lagging = [hangs, peer(true), responds] as const
    t.notOk(after(hangs, peer(false), responds).mayLackMetadata)
    t.has(after(...lagging, sample(600_000, 600_000)), { mayLackMetadata: true, isFenced: false })
    t.ok(
      after(...lagging, hangs, { type: 'caughtUp' }, responds).mayLackMetadata,
      'also through a second hang',
    )
    t.has(after(...lagging, { type: 'caughtUp' }), { mayLackMetadata: false, isSlow: true })
  },
)
