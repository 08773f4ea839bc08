import assert from 'node:assert/strict'
import {
  type Scenario,
  type SimulateOptions,
  SimulationFailed,
  simulate,
} from '../../../src/testkit/simulate/testing.ts'

/** The cheapest cluster, without faults. */
export const quiet = { nodes: 1, faults: [], http: false, summary: false } as const

export async function failureOf(options: SimulateOptions, scenario: Scenario): Promise<SimulationFailed> {
  try {
    await simulate(options, scenario)
  } catch (error) {
    if (error instanceof SimulationFailed) return error
    throw error
  }
  throw new Error('no seed has failed')
}

/** Runs a seed twice, checks that both runs went the same way, and returns the scenario's result. */
export async function replayed<T>(scenario: Scenario<T>): Promise<T> {
  const first = await simulate(quiet, scenario)
  assert.deepEqual(await simulate(quiet, scenario), first)
  return first.value
}
