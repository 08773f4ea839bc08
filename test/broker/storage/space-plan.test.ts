/** Checks the properties of the plan for disk space on random facts. */
import assert from 'node:assert/strict'
import t from 'tap'
import {
  type DiskState,
  explainShortage,
  keptShares,
  planSpace,
  releasableBytes,
  type SpaceFacts,
} from '../../../src/broker/storage/space-plan.ts'
import type { WritePurpose } from '../../../src/io/world.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'

const mebibyte = 2 ** 20
const states: readonly DiskState[] = ['available', 'stalled', 'low', 'probing', 'withheld']
const withoutReserve = ['optional', 'records', 'replica'] as const
/** From the least to the most urgent. */
const withReserve = [
  'deadLetter',
  'progress',
  'registration',
  'upload',
  'snapshot',
  'coordinator',
  'rewrite',
  'metadata',
  'control',
] as const

function randomFacts(seed: number): SpaceFacts {
  const random = new SeededRandom(seed)
  const power = (from: number, to: number) => Math.floor(2 ** (from + random.float() * (to - from)))
  const upTo = (bytes: number) => (random.below(4) === 0 ? 0 : Math.floor(random.float() * bytes))
  const diskBytes = power(23, 45)
  const settings = { freeBytesMin: power(16, 32), reserveBytesMax: Infinity, brokers: 1 + upTo(4) }
  const scale = Math.min(settings.freeBytesMin, diskBytes / 16)
  const reserveBytes = upTo(scale / settings.brokers)
  return {
    settings,
    previous: states[random.below(states.length)] ?? 'available',
    previousTarget: upTo(scale),
    diskBytes,
    freeBytes: upTo(4 * scale),
    logs: {
      count: upTo(100),
      bytes: upTo(8 * scale),
      unwrittenBytes: upTo(scale / 4),
      isStalled: random.below(4) === 0,
    },
    reserveBytes,
    probeBytes: random.below(6) === 0 ? reserveBytes + 1 + upTo(scale / 8) : null,
    lostBytes: random.below(4) === 0 ? upTo(scale) : 0,
  }
}

function property(title: string, check: (facts: SpaceFacts) => void): void {
  t.test(title, async (t) => {
    const seen = new Set<DiskState>()
    for (let seed = 0; seed < 3000; seed++) {
      const facts = randomFacts(seed)
      seen.add(planSpace(facts).state)
      try {
        check(facts)
      } catch (cause) {
        throw new Error(`seed ${seed}: ${JSON.stringify(facts)}`, { cause })
      }
    }
    t.equal(seen.size, states.length, 'in every state')
  })
}

/** The facts after writes of this purpose have taken all that they can get. */
function exhausted(facts: SpaceFacts, purpose: WritePurpose): SpaceFacts {
  return { ...facts, freeBytes: 0, reserveBytes: facts.reserveBytes - releasableBytes(facts, purpose) }
}

/** The facts after every broker on the disk has changed its reserve as planned. */
function applied(facts: SpaceFacts): SpaceFacts {
  const { state, reserveChange, reserveTarget } = planSpace(facts)
  const reserveBytes = facts.reserveBytes + reserveChange
  return {
    ...facts,
    previous: state,
    previousTarget: reserveTarget,
    reserveBytes,
    freeBytes: facts.freeBytes - reserveChange * facts.settings.brokers,
    probeBytes: reserveBytes >= (facts.probeBytes ?? 0) ? null : facts.probeBytes,
    lostBytes: reserveChange > 0 ? 0 : facts.lostBytes,
  }
}

property('no purpose uses the share of a more urgent one', (given) => {
  const { reserveTarget } = planSpace(given)
  let facts = { ...given, freeBytes: 0, lostBytes: 0, reserveBytes: reserveTarget }
  for (const purpose of withoutReserve) {
    assert.equal(releasableBytes(given, purpose), 0)
    assert.equal(planSpace(facts).allowance[purpose], 0)
  }
  for (const purpose of withReserve) {
    assert.ok(releasableBytes(facts, purpose) >= reserveTarget / 16 - 1, purpose)
    facts = exhausted(facts, purpose)
    if (purpose !== 'control') assert.equal(planSpace(facts).allowance[purpose], 0, purpose)
  }
})

property('an allowance leaves the more urgent shares, in the reserve or as free space', (facts) => {
  const { allowance, reserveTarget } = planSpace(facts)
  const ownBytes = facts.freeBytes / facts.settings.brokers + facts.reserveBytes
  for (const purpose of [...withReserve.slice(0, -1), 'optional', 'replica'] as const) {
    const keptBytes = Math.min(keptShares[purpose], keptShares.progress) * reserveTarget
    if (purpose === 'metadata' && facts.reserveBytes === 0) assert.equal(allowance.metadata, Infinity)
    else assert.ok(allowance[purpose] === 0 || ownBytes - allowance[purpose] >= keptBytes, purpose)
  }
})

property(
  'a broker that rejects records says why, and can delete unless the file system prevents it',
  (facts) => {
    const plan = planSpace(facts)
    const shortage = explainShortage(plan, facts.freeBytes, '/data')
    assert.equal(shortage === null, plan.state === 'available')
    if (shortage === null) assert.equal(plan.allowance.records, Infinity)
    assert.equal(releasableBytes(facts, 'control'), plan.state === 'withheld' ? 0 : facts.reserveBytes)
  },
)

property('every state ends once space is freed, and the plan comes to rest', (given) => {
  const { freeBytesMin } = planSpace(given)
  const logs = given.logs && { ...given.logs, unwrittenBytes: 0, isStalled: false }
  let facts: SpaceFacts = { ...given, logs, freeBytes: 4 * freeBytesMin }
  for (let step = 0; step < 4; step++) facts = applied(facts)
  const { state, reserveChange, reserveTarget } = planSpace(facts)
  assert.deepEqual([state, reserveChange], ['available', 0])
  assert.ok(
    facts.reserveBytes >= reserveTarget &&
      facts.reserveBytes - reserveTarget <= Math.max(reserveTarget, facts.freeBytes / 64),
  )
})

property('beyond its first 64 KiB, a growing reserve does not fill a disk', (facts) => {
  if (planSpace(facts).state !== 'available' || facts.reserveBytes < 65_536) return
  assert.equal(planSpace(applied(facts)).state, 'available')
})

function defaultsOn(diskBytes: number, freeBytesMin = 256 * mebibyte): SpaceFacts {
  return {
    ...{ diskBytes, freeBytes: 0, previous: 'low', previousTarget: 0, probeBytes: null, lostBytes: 0 },
    settings: { freeBytesMin, reserveBytesMax: Infinity, brokers: 1 },
    logs: { count: 1, bytes: diskBytes / 2, unwrittenBytes: 0, isStalled: false },
    reserveBytes: Math.min(freeBytesMin, diskBytes / 16),
  }
}

t.test('a default segment can be copied on a completely full disk of up to 6 TiB', async (t) => {
  for (let diskBytes = 6 * mebibyte; diskBytes <= 6 * 2 ** 40; diskBytes *= 4) {
    const { segmentBytesMax, allowance } = planSpace(exhausted(defaultsOn(diskBytes), 'progress'))
    t.ok(segmentBytesMax <= allowance.rewrite, `${diskBytes}`)
  }
})

t.test('a huge disk or a tiny reserve does not cause too many segments', async (t) => {
  const sizeOn = (diskBytes: number, minimum?: number) =>
    planSpace(defaultsOn(diskBytes, minimum)).segmentBytesMax / mebibyte
  t.strictSame(
    [sizeOn(40e9), sizeOn(2 ** 44), sizeOn(40e9, 40_000), sizeOn(64 * mebibyte, 40_000), sizeOn(40e9, 0)],
    [96, 256, 16, 1, Infinity],
  )
})
