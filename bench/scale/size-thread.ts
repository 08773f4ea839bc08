/** The thread that simulates one size of the cluster. It posts a sample for each phase, in order. */
import { parentPort, workerData } from 'node:worker_threads'
import { phases, runPhases } from './phases.ts'
import type { ClusterSize } from './racked-cluster.ts'

export interface SizeTask {
  readonly size: ClusterSize
  readonly phaseNames: readonly string[]
}

const { size, phaseNames } = workerData as SizeTask
const chosen = phaseNames.flatMap((wanted) => phases.filter(({ name }) => name === wanted))
parentPort?.postMessage(await runPhases(size, chosen))
