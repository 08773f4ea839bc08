import type { Test } from 'tap'
import type { Client, EventTableOptions } from '../../../client/client.ts'
import type { SimulateOptions } from '../../../src/testkit/simulate/testing.ts'
import { type Stage, simulated } from '../simulated.ts'

export const topic = 'stock'

export const openStock = (client: Client, options: Partial<EventTableOptions<number, number>> = {}) =>
  client.table(topic, {
    initial: () => 0,
    evolve: (count: number, change: number) => count + change,
    ...options,
  })

export function takeOne(count: number): number[] {
  if (count < 1) throw new Error('sold out')
  return [-1]
}

/** Returns a function that declares a subtest in a simulated cluster. */
export const simulatedTests =
  (parent: Test) =>
  (
    title: string,
    scenario: (t: Test, stage: Stage) => Promise<void>,
    options: Omit<SimulateOptions, 'seeds'> = {},
  ): void =>
    void parent.test(title, async (t) => {
      await simulated({ topics: [], summary: false, timeLimit: '90s', ...options }, (stage) =>
        scenario(t, stage),
      )
    })
