import type { Test } from 'tap'
import type { Client, EventTableOptions, TableSnapshotOptions } from '../../../client/client.ts'
import type { SimulateOptions } from '../../../src/testkit/simulate/testing.ts'
import { type Stage, simulated } from '../simulated.ts'

export const topic = 'stock'

/** The option `snapshot` of a table that deletes its events, and whose events every version understands. */
export const snapshotOf = <S, E>(
  options: Partial<TableSnapshotOptions<S, E>> = {},
): TableSnapshotOptions<S, E> => ({
  name: 'default',
  keepHistory: false,
  ...((options.version ?? 1) > 1 && { minVersion: () => 1 }),
  ...options,
})

export type StockOptions<E = number> = Partial<Omit<EventTableOptions<number, E>, 'snapshot'>> & {
  readonly snapshot?: Partial<TableSnapshotOptions<number, E>>
}

export const openStock = (client: Client, { snapshot, ...options }: StockOptions = {}) =>
  client.table(topic, {
    initial: () => 0,
    evolve: (count: number, change: number) => count + change,
    ...(snapshot !== undefined && { snapshot: snapshotOf(snapshot) }),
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
