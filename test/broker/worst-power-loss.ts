import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import type { Machine } from '../support/machine.ts'

/** The worst power loss: with the last of its choices, the simulated disk drops every write that was not synced. */
export function losePower(machine: Machine): void {
  machine.disk.losePower(Object.assign(new SeededRandom(0), { below: (bound: number) => bound - 1 }))
  machine.losePower()
}
