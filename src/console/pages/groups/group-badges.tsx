import { Badge, type Tone } from '../../ui/states.tsx'

export const groupTypes = { classic: 'Classic', consumer: 'Consumer', share: 'Share' } as const

/** All other states are phases of a rebalance. */
const stateTones: Readonly<Record<string, Tone | undefined>> = {
  Stable: 'good',
  Empty: undefined,
  Dead: undefined,
}

export function GroupState({ state }: { state: string }) {
  const title = state.replace(/\B[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)
  return <Badge tone={state in stateTones ? stateTones[state] : 'warning'}>{title}</Badge>
}
