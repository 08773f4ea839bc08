import { count } from '../parts.tsx'

export interface Member {
  readonly nodeId: number
  readonly logEnd: number
  readonly lag: number
}

export interface Quorum {
  readonly leader: number
  readonly epoch: number
  readonly highWatermark: number
  readonly voters: readonly Member[]
  readonly observers: readonly Member[]
}

interface MembersProps {
  readonly members?: readonly Member[] | undefined
  readonly inSync: readonly number[]
}

/** Brokers, and how many records each of them is behind the leader. */
export function QuorumMembers({ members = [], inSync }: MembersProps) {
  if (members.length === 0) return <>–</>
  return (
    <ul class="members">
      {members.map(({ nodeId, lag }) => {
        const isInSync = inSync.includes(nodeId)
        return (
          <li key={nodeId}>
            {nodeId}{' '}
            <span class={isInSync ? 'muted' : 'warning'}>
              {isInSync ? 'in sync' : 'not in sync'}
              {lag > 0 && `, ${count(lag)} behind`}
            </span>
          </li>
        )
      })}
    </ul>
  )
}
