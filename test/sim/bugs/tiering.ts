/** Bugs of tiered storage. Most are ones that Kafka or Redpanda have had, and name their reports. */
import type { Fault } from '../faults.ts'
import type { Plan, TopicPlan } from '../plan.ts'
import { wrongClock } from '../retention/configs.ts'
import { withTiering } from '../tiering/configs.ts'
import { type Bug, edit } from './bug.ts'
import { attackLeaders, clusterWith, every, threeBrokers, withSettings } from './scenarios.ts'

/** One tiered partition, of which nothing stays local unless `configs` say so. */
const tiered =
  (scenario: (plan: Plan) => Plan, configs: TopicPlan['configs'] = {}) =>
  (plan: Plan): Plan => {
    const changed = scenario(plan)
    const topics = changed.topics.map((topic) => ({ ...topic, partitions: 1 }))
    const clients = { ...changed.clients, offsetCommitters: 0, deletesRecords: false, managesTopics: false }
    const store = { latencyMs: 5, timeoutMs: 100, lateMs: 300 }
    const tiering = { configs: { 'local.retention.bytes': '0', ...configs }, store }
    return withTiering({ ...changed, topics, clients, syncMaxMs: 4 }, tiering)
  }

const oneBroker = (...faults: readonly Fault[]) => clusterWith(1, faults)

const lateWrites = every(700, (atMs) => {
  return { kind: 'disturbStore', atMs, brokers: [1], faults: { lateWriteRate: 1 }, forMs: 300 }
})
const outage: Fault = {
  kind: 'disturbStore',
  atMs: 1000,
  brokers: [1],
  faults: { state: 'down' },
  forMs: 2000,
}
const slowStore: Fault = {
  kind: 'disturbStore',
  atMs: 0,
  brokers: [1, 2, 3],
  faults: { latencyMs: 40 },
  forMs: 3500,
}
const bySize = { 'retention.bytes': '6000' }

const uploader = 'remote/upload/partition-uploader'
const manifest = 'log/state/manifest'

export const tieringBugs: readonly Bug[] = [
  {
    name: 'retention counts bytes that are in both tiers twice (KAFKA-20732)',
    caughtBy: /^tier-size:/,
    seed: 0,
    scenario: tiered(threeBrokers(...attackLeaders('kill', 1200)), {
      ...bySize,
      'local.retention.bytes': '3000',
    }),
    edits: [
      edit('log/retention', '...manifest.entries, ...rest', '...manifest.entries, ...segmentSummaries'),
    ],
  },
  {
    name: 'a new leader uploads its segment from the beginning (KAFKA-15168)',
    caughtBy: /tier-overlap:/,
    seed: 0,
    scenario: (plan) =>
      withSettings(
        tiered(threeBrokers(slowStore, ...attackLeaders('kill')), { 'local.retention.bytes': '-1' })(plan),
        {
          remoteObjectBytesMax: 300,
        },
      ),
    edits: [
      edit(
        uploader,
        'const from = uploadedEnd(this.#manifest)',
        `const from = this.resumed ? uploadedEnd(this.#manifest) : log.segmentSummaries.find((one) => one.endOffset === to).baseOffset;
        this.resumed = true;`,
      ),
      edit(
        manifest,
        'range.baseOffset === uploadedEnd(manifest)',
        'range.baseOffset <= uploadedEnd(manifest)',
      ),
    ],
  },
  {
    name: 'an upload is repeated under the same key (redpanda#9620)',
    caughtBy: /^tier-(key|removal):/,
    seed: 0,
    scenario: tiered(oneBroker(...lateWrites)),
    edits: [edit(uploader, "world.random.bytes(8).toString('hex')", "'0'")],
  },
  {
    name: 'local retention removes what is not uploaded (redpanda#29674)',
    caughtBy: /tier-gap:/,
    seed: 0,
    scenario: tiered(oneBroker(outage)),
    edits: [
      edit('remote/upload/decisions', 'Math.min(bound, uploadedEnd(manifest))', 'partition.lastStableOffset'),
      edit(manifest, ' && change.offset <= uploadedEnd(manifest)', ''),
      edit(uploader, 'assert(offset <= uploadedEnd(manifest)', 'assert(true'),
      edit(uploader, 'assert(offset <= this.history.copiedEnd', 'assert(true'),
    ],
  },
  {
    name: 'a log start inside a batch blocks the uploads (redpanda#26052)',
    caughtBy: /tier-stalled:/,
    seed: 0,
    scenario: (plan) => {
      const changed = tiered(oneBroker({ ...outage, atMs: 0, forMs: 3400 }))(plan)
      return {
        ...changed,
        clients: { ...changed.clients, rawProducers: 0, producers: 3, deletesRecords: true },
      }
    },
    edits: [
      edit(manifest, 'range.baseOffset <= start && start < range.endOffset', 'range.baseOffset === start'),
    ],
  },
  {
    name: 'the copy of the manifest stays stale until the next upload (redpanda#8959)',
    caughtBy: /tier-copy:/,
    seed: 0,
    scenario: tiered(oneBroker({ kind: 'kill', atMs: 3300, node: 1, downMs: 50 }), {
      'retention.ms': '1500',
    }),
    edits: [
      edit(
        'remote/upload/own-history',
        'const isCurrent = this.#isCopyCurrent',
        'const isCurrent = this.isClaimed && this.copiedEnd >= (this.#leadership.manifest.entries.at(-1)?.endOffset ?? 0);',
      ),
    ],
  },
  {
    name: 'a lookup by time misses the last uploaded record (redpanda#28642)',
    caughtBy: /^tier-lookup:/,
    seed: 0,
    scenario: tiered(oneBroker()),
    edits: [
      edit(
        'broker/partitions/both-tiers',
        'offsetForTime(timestamp, from, to)',
        'offsetForTime(timestamp, from, to - 1)',
      ),
    ],
  },
  {
    name: 'objects with a time from a clock that was ahead never expire',
    caughtBy: /tier-expiry:/,
    seed: 0,
    scenario: tiered(oneBroker(...wrongClock(1, 86_400_000, 500, 1000)), { 'retention.ms': '1500' }),
    edits: [
      edit(
        'broker/retention/retention',
        'ages.observe(segmentsOfBothTiers(replica.log),',
        'ages.observe(replica.log.segmentSummaries,',
      ),
    ],
  },
  {
    name: 'the sweep removes the objects that an index object lists',
    caughtBy: /^tier-removal:/,
    seed: 0,
    scenario: (plan) => withSettings(tiered(oneBroker())(plan), { remoteIndexEntries: 2 }),
    edits: [edit('remote/upload/object-sweep', "range?.kind !== 'index' ||", 'true ||')],
  },
]
