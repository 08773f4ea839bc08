/**
 * All planted bugs, and the plans that catch them within a few seeds. There is one bug for each invariant that the
 * simulation checks.
 */
import type { Fault } from '../faults.ts'
import { noFeatures } from '../features.ts'
import type { Plan } from '../plan.ts'
import type { Bug } from './bug.ts'
import { editedBugs } from './edited-bugs.ts'
import { singleBrokerBugs } from './single-broker.ts'

export const bugs: readonly Bug[] = [...singleBrokerBugs.map(onSingleBroker), ...editedBugs]

/** Returns the plan of a seed with the faults and the scenario of a bug. */
export function planAgainst({ faults, scenario }: Bug, plan: Plan): Plan {
  // Reads from memory would hide what is wrong on disk.
  const settings = { ...plan.settings, 'lograft.tail.bytes.max': 0 }
  // A scenario has only the features that it asks for.
  const faultsOfSeed = plan.faults.filter((fault) => !needsFeatures(fault))
  const fromDisk = {
    ...plan,
    ...noFeatures,
    settings,
    faults: faultsOfSeed,
    disaster: null,
    fullMinority: null,
  }
  const withFaults = faults === undefined ? fromDisk : { ...underLoad(fromDisk), faults }
  return scenario === undefined ? withFaults : scenario(withFaults)
}

const needsFeatures = (fault: Fault): boolean =>
  ['removeFiles', 'wipeDisk', 'install', 'finalizeLevel'].includes(fault.kind) ||
  ('partition' in fault && typeof fault.partition === 'string')

/** A single broker has to hold all replicas. */
function onSingleBroker(bug: Bug): Bug {
  const scenario = (plan: Plan): Plan => {
    const topics = plan.topics.map((topic) => {
      return { ...topic, replicas: 1, configs: { ...topic.configs, 'min.insync.replicas': '1' } }
    })
    const faults = faultsOfOne(plan.faults)
    const single = { ...plan, brokers: [1], voters: [1], core: [1], topics, faults }
    return bug.scenario === undefined ? single : bug.scenario(single)
  }
  return { ...bug, scenario }
}

/** Returns the faults that a single broker can have. */
function faultsOfOne(faults: Plan['faults']): Plan['faults'] {
  const ofClusters = ['cut', 'swizzleClog', 'attackAfterEvent', 'reassign', 'transferLeadership']
  return faults
    .filter(({ kind }) => !ofClusters.includes(kind))
    .map((fault) => ('node' in fault ? { ...fault, node: 1 } : fault))
}

/** Small segments and many clients, so that a fault always interrupts something. */
function underLoad(plan: Plan): Plan {
  const configs = { 'segment.bytes': '2048', 'index.interval.bytes': '0' }
  const topics = plan.topics.map((topic) => ({ ...topic, configs }))
  const clients = { ...plan.clients, rawProducers: 4, readers: 4, offsetListers: 2 }
  return { ...plan, topics, clients, durationMs: 3500, syncMaxMs: 30, finalShutdown: 'losePower' }
}
