/** Bugs that can happen on a single broker. */
import { ProducerIds } from '../../../src/broker/controller/producer-ids.ts'
import { BackgroundLoop } from '../../../src/io/background-loop.ts'
import { Durability } from '../../../src/log/durability.ts'
import { LogWriter } from '../../../src/log/log-writer.ts'
import { LogReader } from '../../../src/log/read/log-reader.ts'
import { Segment } from '../../../src/log/segment/segment.ts'
import { SegmentedLog } from '../../../src/log/segmented-log.ts'
import { ControlLog } from '../../../src/log/state/control-log.ts'
import { Producers } from '../../../src/log/state/producers.ts'
import type { OnSettled } from '../../../src/replica/acknowledgements.ts'
import { QuorumMember } from '../../../src/replica/quorum-member.ts'
import type { Fault } from '../faults.ts'
import type { Plan } from '../plan.ts'
import type { Bug } from './bug.ts'
import { getter, method, together } from './patch.ts'
import { withoutWal } from './scenarios.ts'

const every = (fault: (atMs: number) => Fault): readonly Fault[] =>
  [500, 1000, 1500, 2000, 2500, 3000].map(fault)
const node = 1
const powerFailures = every((atMs) => ({ kind: 'losePowerAt', atMs, node, operations: 3, downMs: 30 }))
const kills = every((atMs) => ({ kind: 'kill', atMs, node, downMs: 20 }))

const withConfigs =
  (configs: Record<string, string>) =>
  (plan: Plan): Plan => {
    const topics = plan.topics.map((topic) => ({ ...topic, configs: { ...topic.configs, ...configs } }))
    return { ...plan, topics }
  }

export const singleBrokerBugs: readonly Bug[] = [
  {
    name: 'records are acknowledged before they are synced',
    caughtBy: /were durable, and after a restart the log ends/,
    seed: 0,
    faults: powerFailures,
    // With the write-ahead log, records are mostly durable before they are written to their segment.
    scenario: withoutWal,
    plant: getter(SegmentedLog.prototype, 'durablePosition', function () {
      return this.writtenPosition
    }),
  },
  {
    name: 'records are acknowledged before they are written',
    caughtBy: /^(lost-write|unseen|inconsistent-offsets) /,
    seed: 0,
    faults: powerFailures,
    plant: method(
      QuorumMember.prototype,
      'onCommitted',
      (original) =>
        function (end: number, epoch: number, callback: OnSettled) {
          if (end <= this.log.end) callback(null)
          else original.call(this, end, epoch, callback)
        },
    ),
  },
  {
    name: 'the high watermark includes uncommitted records',
    caughtBy: /was called out of range|^hw-regress /,
    seed: 8,
    faults: powerFailures,
    plant: getter(QuorumMember.prototype, 'highWatermark', function () {
      return this.log.offsetAt(this.log.writtenPosition)
    }),
  },
  {
    name: 'a fetch reads above the high watermark',
    caughtBy: /^read-above-hw /,
    seed: 3,
    faults: powerFailures,
    plant: method(
      LogReader.prototype,
      'read',
      (original) =>
        function (offset: number, limits: Limits) {
          return original.call(this, offset, { ...limits, boundOffset: Number.MAX_SAFE_INTEGER })
        },
    ),
  },
  {
    name: 'duplicate batches are not recognised',
    caughtBy: /^duplicate |was acknowledged again at/,
    seed: 0,
    faults: kills,
    plant: method(Producers.prototype, 'check', () => () => 'append'),
  },
  {
    name: 'a producer id is assigned twice',
    caughtBy: /is missing batches that a producer has sent|^inconsistent-offsets /,
    seed: 6,
    plant: method(ProducerIds.prototype, 'next', () => async () => 7),
  },
  {
    name: 'directories are not synced',
    caughtBy: /does not start: .* is missing, although/,
    seed: 2,
    faults: powerFailures,
    plant: method(Durability.prototype, 'syncDirectory', () => async () => {}),
  },
  {
    name: 'records are removed before the decision is durable',
    caughtBy: /^final reading: .* no leader/,
    seed: 35,
    faults: powerFailures,
    scenario: withConfigs({ 'retention.bytes': '3000' }),
    plant: () => {
      let advancing = 0
      return together(
        method(
          LogWriter.prototype,
          'advanceLogStart',
          (original) =>
            async function (offset: number) {
              advancing++
              await original.call(this, offset).finally(() => advancing--)
            },
        ),
        getter(ControlLog.prototype, 'isDirty', (original) => advancing === 0 && original()),
        getter(ControlLog.prototype, 'isWorthCompacting', (original) => advancing === 0 && original()),
      )()
    },
  },
  {
    name: 'retention removes too many records',
    caughtBy: /^retention-legal /,
    seed: 3,
    // Young records in small segments, which retention checks often.
    scenario: (plan) => ({
      ...withConfigs({ 'retention.ms': '300', 'retention.bytes': '-1', 'segment.bytes': '1024' })(plan),
      settings: { ...plan.settings, 'log.retention.check.interval.ms': 50 },
    }),
    plant: method(
      QuorumMember.prototype,
      'advanceLogStart',
      (original) =>
        function (offset: number) {
          return original.call(this, Math.min(offset + 2, this.highWatermark))
        },
    ),
  },
  {
    name: 'the index points one batch too far',
    caughtBy: /^(int-)?poll-skip /,
    seed: 2,
    faults: powerFailures,
    plant: method(
      Segment.prototype,
      'floorOfOffset',
      (original) =>
        function (offset: number) {
          return original.call(this, Math.min(this.endOffset - 1, offset + 1))
        },
    ),
  },
  {
    name: 'background loops continue after a shutdown',
    caughtBy: /timers are left after a clean stop/,
    seed: 0,
    plant: method(BackgroundLoop.prototype, 'stop', () => async () => {}),
  },
]

type Limits = { boundOffset: number; maxBytes: number; minOne: boolean }
