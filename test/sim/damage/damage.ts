/**
 * Flips a bit in a batch that a running leader has written, while a producer works. That replica must be patched
 * without a restart, or replaced if its peers serve no patches. While other disks are being replaced, it must keep voting. The later
 * phases check that all replicas have every record.
 */
import { partitionName, type TopicPartition } from '../../../client/base/partition.ts'
import { brokerOf } from '../../../src/base/member.ts'
import { offsetName } from '../../../src/log/files/names.ts'
import { haveSameMembers } from '../../../src/raft/membership.ts'
import { batchHeaderSize, batchSize } from '../../../src/records/batch.ts'
import { batchPositions } from '../../../src/records/scan.ts'
import type { QuorumMember } from '../../../src/replica/quorum-member.ts'
import { ClusterClient } from '../cluster-client.ts'
import { pick, sleep } from '../context.ts'
import { probe } from '../workloads/probes.ts'
import type { DamagePlan } from './configs.ts'
import { type DamageParts, interruptReplacement, loseMajorityBriefly } from './unfinished-replacements.ts'

const repairTimeoutMs = 15_000
/** Long enough for a pass of the scrubber, and for the rounds of requests that precede a full copy. */
const discoveryMs = 7000

export async function damageLeader(
  parts: DamageParts,
  { foundBy, part, replicas, interrupted, withholdsPatches = false }: DamagePlan,
): Promise<void> {
  const { context, cluster, injector, phases } = parts
  const { stateChecker } = cluster
  const random = context.random.fork('damage')
  const tp = context.partitions[0] as TopicPartition
  const quorum = context.quorumNames.get(partitionName(tp)) ?? ''
  const leaderOrProblem = () => stateChecker.openReplica(quorum, stateChecker.leaderOf(quorum)?.node ?? -1)
  const leader = (): QuorumMember => {
    const replica = leaderOrProblem()
    if (typeof replica === 'string') throw new Error(`the leader ${replica}`)
    return replica.member
  }
  const client = new ClusterClient(context, 'writer of the damaged batch')
  await phases.eventually('a leader', () => probe(context, client, tp))
  const { voters } = leader().membership
  const followers = voters.filter((voter) => voter !== leader().member)
  const absent = foundBy === 'follower' ? cluster.machine(brokerOf(pick(followers, random))) : null
  if (absent !== null) await injector.bringDown(absent, 'kill')
  const machineOf = (member: number) => cluster.machine(brokerOf(member))
  const lost = interrupted === undefined ? [] : followers.slice(0, Math.floor((replicas - 1) / 2))
  if (interrupted !== undefined) {
    for (const member of lost) await interruptReplacement(parts, machineOf(member), interrupted)
    await loseMajorityBriefly(parts, machineOf(pick(followers.slice(lost.length), random)))
    await phases.eventually('the majority', () => probe(context, client, tp))
  }

  const from = leader().log.end
  const newSegments = () => {
    const { log, highWatermark } = leader()
    return log.closedSegments.filter(
      ({ baseOffset, endOffset }) => baseOffset >= from && endOffset < highWatermark,
    )
  }
  await phases.eventually(
    'a segment to damage',
    async () =>
      (await probe(context, client, tp, 1500)) ?? (newSegments().length > 0 ? null : 'none is closed'),
  )

  const { member: victim, log } = leader()
  const path = `${log.directory}/${offsetName(pick(newSegments(), random).baseOffset, '.log')}`
  const { disk } = machineOf(victim)
  const intact = disk.bytesOf(path)
  disk.damage(path, (bytes) => {
    const start = pick([...batchPositions(bytes)], random)
    const [first, end] = part === 'header' ? [0, batchHeaderSize] : [batchHeaderSize, batchSize(bytes, start)]
    const at = start + first + random.below(end - first)
    bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << random.below(8)), at)
    context.recorder.trace(`damage: byte ${at - start} of the batch at ${start} in ${path}`)
    return bytes
  })
  if (absent !== null) await injector.bringUp(absent)
  if (lost.length > 0) {
    await sleep(context, discoveryMs)
    if (stateChecker.running(quorum, victim) === undefined)
      context.recorder.violate('the damaged replica was set aside while the majority needed it')
    await phases.eventually('a write during both repairs', () => probe(context, client, tp), repairTimeoutMs)
    await Promise.all(lost.map((member) => injector.bringUp(machineOf(member))))
  }
  client.close()

  const notRepaired = async (): Promise<string | null> => {
    if (stateChecker.intactVotersOf(quorum)?.length !== replicas) return 'a replica does not vote'
    if (disk.find(path) !== null && !disk.bytesOf(path).equals(intact)) return 'the segment is still damaged'
    const replica = leaderOrProblem()
    if (typeof replica === 'string') return `the leader ${replica}`
    const replaced = voters.filter((voter) => !replica.member.membership.voters.includes(voter))
    return haveSameMembers(replaced, withholdsPatches ? [victim, ...lost] : lost)
      ? null
      : `the replaced members are [${replaced.join(' ')}]`
  }
  await phases.eventually('the repair of the damage', notRepaired, (1 + lost.length) * repairTimeoutMs)
}
