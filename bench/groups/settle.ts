/** How long a new group on the consumer protocol takes until each member owns its share of the partitions. */
import { inTurns } from '../load/sample.ts'
import { smallerRow } from '../peers/comparison.ts'
import type { Peer } from '../peers/peer.ts'
import type { Suite } from '../report.ts'
import { type Contest, measure, memoryRow, withoutAim } from './contest.ts'

const topic = 'settle'

export const settling =
  (contest: Contest): Suite =>
  async ({ isQuick }) => {
    const { java, ours, theirs } = contest
    const [members, partitions] = isQuick ? [20, 200] : [200, 2000]
    for (const { bootstrap } of [ours, theirs]) await java.call('topic', bootstrap, topic, partitions)
    const turn = async (peer: Peer) => {
      await java.call('members', peer.bootstrap, topic, members, partitions)
      const measured = await measure(java, peer, topic)
      await java.call('close', peer.bootstrap, topic)
      return measured
    }
    const seen = await inTurns(isQuick ? 1 : 2, { lograft: () => turn(ours), peer: () => turn(theirs) })
    return [
      smallerRow(`${members} members settle on ${partitions} partitions`, seen, 'seconds', 's', 1),
      smallerRow('broker CPU until then', seen, 'cpuSeconds', 's', 1),
      withoutAim(smallerRow('heartbeats until then', seen, 'requests', '', 1)),
      memoryRow(contest),
    ]
  }
