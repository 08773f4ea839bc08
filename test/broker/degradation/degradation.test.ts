import t from 'tap'
import { afterRecovery, nextTrend, noTrend, verdictOf } from '../../../src/broker/degradation/degradation.ts'
import { nextDiagnosis, noDiagnosis, type Observation } from '../../../src/broker/degradation/diagnosis.ts'
import { SampleWindow, unmeasured, type Vitals } from '../../../src/broker/degradation/vitals.ts'
import { degradeBroker, demotedBrokers } from '../../../src/machines/cluster/degraded-brokers.ts'
import { newestLevel } from '../../../src/machines/cluster/features.ts'
import { emptyClusterState } from '../../../src/machines/cluster/state.ts'

const broker = (vitals: Partial<Vitals> = {}, isDemoted = false) => ({
  vitals: { cpu: 1, disk: 5, link: 0, roundTrip: 1, ...vitals },
  isDemoted,
})

const usual = {
  elapsedMs: 1000,
  isAnyDemoted: false,
  cpuShare: 0.1,
  lastSyncMs: 0,
  worstRoundTripMs: 1,
  slowSyncMs: 200,
}

/** The first verdict under a constant observation, and after how many seconds it came. */
function judge(seen: Partial<Observation>, from = noTrend): string {
  const observation = { ...usual, own: broker(), peers: [broker(), broker()], ...seen }
  for (let seconds = 1, trend = from; seconds < 1000; seconds++) {
    trend = nextTrend(trend, observation)
    const verdict = verdictOf(trend, observation)
    if (verdict !== null) return `${verdict} ${seconds}`
  }
  return 'none'
}

t.test('only a broker that is far worse than two healthy peers is demoted', async (t) => {
  for (const symptom of ['cpu', 'disk', 'link']) {
    const own = broker({ [symptom]: 300 })
    t.equal(judge({ own }), `${symptom} 12`)
    t.equal(judge({ own, peers: [broker()] }), 'none')
    t.equal(judge({ own, peers: [broker(), broker({ [symptom]: 100 })] }), 'none')
    t.equal(judge({ own, peers: [broker(), broker({ [symptom]: unmeasured })] }), 'none')
    t.equal(judge({ own, isAnyDemoted: true }), 'none')
    t.equal(judge({ own, cpuShare: 0.9 }), 'none', 'a hot partition is no fault')
  }
  t.equal(judge({ own: broker({ disk: 300 }), slowSyncMs: 0 }), 'none')
})

t.test('a demotion ends when the broker is no worse than its peers, and later each time', async (t) => {
  const own = broker({ disk: 300 }, true)
  t.equal(judge({ own }), 'none')
  t.equal(judge({ own, peers: [broker({ disk: 250 })] }), 'recovered 60')
  t.equal(judge({ own: broker({}, true) }, afterRecovery(noTrend)), 'recovered 120')
})

t.test('lost packets make a link bad; distance, a new route and one stall do not', async (t) => {
  const verdictFor = (roundTripMs: (n: number) => number) => {
    const window = new SampleWindow()
    for (let n = 0; n < 20; n++) window.add(roundTripMs(n))
    return judge({ own: broker({ link: window.meanSpike }) })
  }
  t.equal(
    verdictFor((n) => (n % 7 === 0 ? 205 : 1)),
    'link 12',
  )
  t.equal(
    verdictFor((n) => 200 + 60 * (n % 3)),
    'none',
  )
  t.equal(
    verdictFor((n) => (n < 10 ? 300 : 1)),
    'none',
  )
  t.equal(
    verdictFor((n) => (n === 5 ? 3_600_000 : 1)),
    'none',
  )
})

t.test('the controller lets one host be demoted, and any be degraded by an operator', async (t) => {
  const state = { ...emptyClusterState(), finalizedLevel: newestLevel }
  const address = {
    diskId: '',
    host: '',
    port: 0,
    rack: null,
    peerHost: null,
    peerPort: 0,
    maxLevel: newestLevel,
  }
  for (const [id, hostName] of ['a', 'a', 'b', 'c'].entries())
    state.brokers.set(id, { ...address, id, hostName })
  const degrade = (id: number, degradedBy: string, absent: number[] = []) => {
    for (const change of degradeBroker(state, { type: 'degradeBroker', id, degradedBy, absent }).changes)
      if (change.type === 'brokerRegistered') state.brokers.set(change.id, change)
    return demotedBrokers(state).map((one) => one.id)
  }
  t.same(degrade(0, 'disk'), [0])
  t.same(degrade(1, 'cpu'), [0, 1])
  t.same(degrade(3, 'operator'), [0, 1])
  t.throws(() => degrade(2, 'link', [0]), { code: 'POLICY_VIOLATION' })
  t.same(degrade(2, 'link', [0, 1]), [2])
})

function diagnose(seen: Partial<Observation>, seconds = 12, from = noDiagnosis) {
  const observation = { ...usual, own: broker(), peers: [broker(), broker()], ...seen }
  return Array.from({ length: seconds }, () => observation).reduce(nextDiagnosis, from)
}

t.test('a broker names itself as slow also where it may not be demoted', async (t) => {
  const causeOf = (seen: Partial<Observation>) => diagnose(seen).slowness?.cause
  const own = broker({ disk: 300 })
  t.equal(causeOf({ own, peers: [own, broker()], isAnyDemoted: true }), 'disk')
  t.equal(causeOf({ own, peers: [broker({ disk: unmeasured })], slowSyncMs: 0 }), 'disk')
  t.equal(causeOf({ lastSyncMs: 6000, peers: [] }), 'disk')
  t.equal(causeOf({ own: broker({ cpu: 300, disk: 300, roundTrip: 500 }) }), 'cpu')
  t.equal(causeOf({ own: broker({ cpu: 300 }), cpuShare: 0.9 }), 'load')
  t.equal(causeOf({ own: broker({ roundTrip: 900 }) }), 'link')
  t.equal(causeOf({ own: broker({ roundTrip: 110 }), worstRoundTripMs: 3000 }), 'link')
})

t.test('distance, slow peers, a slow cluster and a bad moment make no broker slow', async (t) => {
  const waiting = broker({ roundTrip: 900, link: 50 })
  const slow = broker({ cpu: 300, disk: 300 })
  t.same(diagnose({ own: broker({ roundTrip: 300 }), worstRoundTripMs: 450 }), noDiagnosis)
  t.same(diagnose({ worstRoundTripMs: 3000 }), noDiagnosis)
  for (const peers of [[], [waiting], [slow, slow]]) t.same(diagnose({ own: waiting, peers }), noDiagnosis)
  t.same(diagnose({ own: slow, peers: [slow, slow] }), noDiagnosis)
  t.equal(diagnose({ own: slow }, 11).slowness, null)
  t.equal(diagnose({}, 11, diagnose({ own: slow })).slowness?.cause, 'cpu', 'nor does a good moment clear it')
  t.same(diagnose({}, 12, diagnose({ own: slow })), noDiagnosis)
})
