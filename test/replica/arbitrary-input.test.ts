/**
 * Sends arbitrary Raft messages to a replica with a real log. The entries in a message may contradict the message's
 * header and the replica's log.
 */
import t from 'tap'
import type { ControlEntry, Log, PlacedControlEntry } from '../../src/log/log.ts'
import type { EpochRange } from '../../src/raft/message.ts'
import { stamp } from '../../src/records/batch.ts'
import type { LogEntries } from '../../src/replica/log-entries.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { arbitraryMembership, arbitraryMessage } from '../raft/arbitrary-messages.ts'
import { isLongRun } from '../support/long-run.ts'
import { Broker, batchOf } from './fixture.ts'

function arbitraryEntries(
  random: SeededRandom,
  log: Log,
  from: number,
  ranges: readonly EpochRange[],
): LogEntries {
  const near = (value: number) => (random.below(60) === 0 ? Math.max(0, value + random.below(3) - 1) : value)
  const controlEntries: PlacedControlEntry[] = []
  const batches: Buffer[] = []
  let [position, offset] = [from, Math.max(0, log.offsetAt(from))]
  let lastEpoch = log.epochBefore(from)
  for (const { epoch, until } of ranges) {
    const add = (controlEntry: ControlEntry) =>
      controlEntries.push({
        controlEntry,
        position: near(position++),
        offset: near(offset),
        epoch: near(epoch),
      })
    if (epoch !== lastEpoch) add({ kind: 'epochStart', leaderId: 2 })
    lastEpoch = epoch
    if (random.below(6) === 0) add({ kind: 'logStart', offset: near(random.below(offset + 1)) })
    if (random.below(10) === 0) add({ kind: 'voters', ...arbitraryMembership(random, position) })
    if (position >= until) continue
    const batch = batchOf(...Array<string>(until - position).fill('x'))
    stamp(batch, 0, { baseOffset: near(offset), leaderEpoch: near(epoch) | 0 })
    batches.push(batch)
    offset += until - position
    position = until
  }
  return { controlEntries, batches }
}

void t.test('a message takes at most its replica offline', async (t) => {
  const outcomes = new Set<string>()
  for (let seed = 0; seed < (isLongRun ? 4000 : 100); seed++) {
    const random = new SeededRandom(seed)
    const broker = new Broker()
    const member = await broker.open('t-0', [1, 2, 3], { flushMessages: seed % 4 === 0 ? 100 : 1 })
    const { log } = member
    for (let round = 0; round < 200 && member.fault === null; round++) {
      const message = arbitraryMessage(random, {
        epoch: Math.max(1, member.epoch),
        end: log.endPosition,
        epochBefore: (position) => log.epochBefore(position),
        entriesFor: (from, ranges) => arbitraryEntries(random, log, from, ranges),
      })
      member.receive(2, message)
      if (random.below(2) === 0) await broker.clock.advance(random.below(20))
    }
    outcomes.add(member.fault?.source ?? 'online')
    if (member.highWatermark > log.start) outcomes.add('committed')
    await Promise.all([broker.host.close(), broker.clock.advance(100)])
  }
  t.ok(outcomes.has('bytes') && outcomes.has('committed'), [...outcomes].join())
})
