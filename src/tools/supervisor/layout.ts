/**
 * The ids, ports and budgets of the brokers of one host. A broker's *slot* is its position on the host, from 0. Ids and
 * ports depend on the slot and not on the number of brokers, so a host grows and shrinks without changing them.
 */
import { idStride } from '../../base/hosts.ts'

export const brokersPerHostMax = 64
const generationStride = 100 * idStride

export const firstIdOf = (nodeId: number): number => nodeId % idStride
export const slotOf = (nodeId: number): number => Math.floor((nodeId % generationStride) / idStride)

/** The id for a new broker: 1001, 2001 and so on next to broker 1, and 101001 if 1001 cannot be used. */
export function idForSlot(firstId: number, slot: number, unusable: ReadonlySet<number>): number {
  let nodeId = firstId + slot * idStride
  while (unusable.has(nodeId)) nodeId += generationStride
  return nodeId
}

export interface StoredBrokers {
  readonly kept: readonly number[]
  /** They have no slot any more, and have to leave the cluster. */
  readonly surplus: readonly number[]
}

/** Sorts the further brokers that have data into those that a host of `count` brokers keeps, and the rest. */
export function sortStored(ids: readonly number[], count: number): StoredBrokers {
  const isKept = (id: number): boolean =>
    slotOf(id) > 0 && slotOf(id) < count && !ids.some((other) => other > id && slotOf(other) === slotOf(id))
  return { kept: ids.filter(isKept), surplus: ids.filter((id) => !isKept(id)) }
}

/**
 * Returns the ports of each slot. For each port of the first broker, a further one takes the next that is still unused,
 * so ports are consecutive unless two ranges would overlap. Port 0, for any free port, stays 0.
 */
export function portsOfSlots(
  first: readonly number[],
  count: number,
  reserved: readonly number[],
): number[][] {
  const used = new Set([...first, ...reserved])
  const next = (port: number): number => {
    if (port === 0) return 0
    let free = port
    while (used.has(free)) free++
    used.add(free)
    return free
  }
  return Array.from({ length: count }, (_, slot) => (slot === 0 ? [...first] : first.map(next)))
}

export interface HostResources {
  readonly cores: number
  readonly memoryBytes: number
}

/** With less than 800 MB, a broker lowers the size of the largest request. */
const automaticMemoryBytes = 1024 ** 3
export const brokerMemoryBytesMin = 128 * 1024 ** 2

/** One broker for each core, as far as the memory allows. Brokers that have data are kept, even on a smaller machine. */
export function automaticCount({ cores, memoryBytes }: HostResources, storedIds: readonly number[]): number {
  const fitting = Math.min(cores, Math.floor(memoryBytes / automaticMemoryBytes), brokersPerHostMax)
  return Math.max(1, fitting, ...storedIds.map((id) => slotOf(id) + 1))
}
