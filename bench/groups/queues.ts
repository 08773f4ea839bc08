/** How fast the workers of a share group drain a backlog in one partition. */
import { inTurns } from '../load/sample.ts'
import { largerRow, smallerRow } from '../peers/comparison.ts'
import type { Peer } from '../peers/peer.ts'
import type { Row, Suite } from '../report.ts'
import { type Contest, measure, memoryRow, withoutAim } from './contest.ts'

interface Load {
  readonly workers: number
  /** The records of a poll; 0 leaves them to the client's defaults. */
  readonly recordLimit: number
  /** The backlog of a turn. */
  readonly records: number
}

const batched: readonly Load[] = [
  { workers: 1, recordLimit: 0, records: 200_000 },
  { workers: 50, recordLimit: 0, records: 200_000 },
]
const single: readonly Load[] = [
  { workers: 1, recordLimit: 1, records: 500 },
  { workers: 50, recordLimit: 1, records: 3000 },
]

export const queueThroughput =
  (contest: Contest): Suite =>
  async ({ isQuick }) => {
    const rows: Row[] = []
    for (const load of [...batched, ...single]) {
      const records = isQuick ? load.records / 5 : load.records
      rows.push(...(await compare(contest, { ...load, records }, isQuick ? 1 : 3)))
    }
    return [...rows, memoryRow(contest)]
  }

async function compare({ java, ours, theirs }: Contest, load: Load, rounds: number): Promise<Row[]> {
  const { workers, recordLimit, records } = load
  const name = `queue-${workers}-${recordLimit}`
  for (const { bootstrap } of [ours, theirs]) {
    await java.call('topic', bootstrap, name, 1)
    await java.call('workers', bootstrap, name, workers, recordLimit)
  }
  const turn = async (peer: Peer) => {
    const left = await java.call('fill', peer.bootstrap, name, records)
    const { seconds, cpuSeconds, requests } = await measure(java, peer, name)
    return { rate: left / seconds, cpu: (cpuSeconds / left) * 1e6, perFetch: left / requests }
  }
  const seen = await inTurns(rounds, { lograft: () => turn(ours), peer: () => turn(theirs) })
  for (const { bootstrap } of [ours, theirs]) await java.call('close', bootstrap, name)
  const polls = recordLimit === 0 ? 'default polls' : `polls of ${recordLimit}`
  return [
    largerRow(`${workers} ${workers === 1 ? 'worker' : 'workers'}, ${polls}`, seen, 'rate', 'records/s', 1),
    withoutAim(smallerRow('  broker CPU per record', seen, 'cpu', 'us', 1)),
    withoutAim(smallerRow('  records per fetch', seen, 'perFetch', '', 1)),
  ]
}
