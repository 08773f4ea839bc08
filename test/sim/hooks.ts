/** Lets the state checker watch all brokers of this process. The code under test knows nothing of it. */
import { memberOf } from '../../src/base/member.ts'
import { ImageFollower } from '../../src/broker/controller/image-follower.ts'
import { clusterLogName } from '../../src/broker/partitions/internal-topics.ts'
import { keyOf, parseDirectory } from '../../src/broker/partitions/partition-table.ts'
import { DataDirectory } from '../../src/broker/storage/data-directory.ts'
import { Executor } from '../../src/executor/executor.ts'
import type { MachineState } from '../../src/executor/machine-state.ts'
import type { ClusterChange } from '../../src/machines/cluster/changes.ts'
import { Raft } from '../../src/raft/raft.ts'
import type { LogEntries } from '../../src/replica/log-entries.ts'
import { QuorumMember } from '../../src/replica/quorum-member.ts'
import type { Proposed } from '../../src/replica/replica.ts'
import { isPoisoned } from '../support/poisoned-buffers.ts'
import { watchRings } from './ring-watch.ts'

export type AnyMachine = ConstructorParameters<typeof MachineState<unknown, unknown>>[0]

export interface Hooks {
  turnEnded(member: QuorumMember, raft: Raft<LogEntries>): void
  machineOpened(replica: object, machine: AnyMachine): void
  /** A broker applies a committed change. */
  metadataChanged(change: ClusterChange): void
  proposed(member: QuorumMember, batch: Buffer, proposed: Proposed): void
  /** A leader confirms everything below `endOffset` to a producer or a state machine. */
  acknowledged(member: QuorumMember, endOffset: number): void
  /** A broker is about to delete the files of a member. Those of a deleted topic are not reported. */
  deleting(quorum: string, member: number, dataDir: string): void
  topicDeleted(id: string): void
  violate(what: string): void
}

/** Returns a function that removes the hooks. */
export function attachHooks(hooks: Hooks): () => void {
  const { processReady } = QuorumMember.prototype
  const { ready } = Raft.prototype
  const { open } = Executor
  const { delete: deleteReplicas } = DataDirectory.prototype
  const rafts = new WeakMap<QuorumMember, Raft<LogEntries>>()
  const deletedTopics = new Set<string>()
  let current: QuorumMember | null = null
  QuorumMember.prototype.processReady = function checked(this: QuorumMember, nowMs?: number): void {
    current = this
    try {
      processReady.call(this, nowMs)
    } finally {
      current = null
    }
    const raft = rafts.get(this)
    if (raft !== undefined) hooks.turnEnded(this, raft)
  }
  Raft.prototype.ready = function checked(this: Raft<LogEntries>) {
    if (current !== null) rafts.set(current, this)
    const result = ready.call(this) as ReturnType<Raft<LogEntries>['ready']>
    if (result.operations.some((one) => one.type === 'append' && one.entries.batches.some(isPoisoned)))
      hooks.violate(`${current?.name} appends a released buffer`)
    return result
  } as typeof ready
  Executor.open = (options) => {
    const { replica, machine } = options
    hooks.machineOpened(replica, machine)
    if (replica.name !== clusterLogName) return open(options)
    const apply: typeof machine.apply = (state, change) => {
      const applied = change as ClusterChange
      if (applied.type === 'topicDeleted') {
        deletedTopics.add(applied.id)
        hooks.topicDeleted(applied.id)
      }
      machine.apply(state, change)
    }
    return open({ ...options, machine: { ...machine, apply } })
  }
  DataDirectory.prototype.delete = function checked(this: DataDirectory, names, loopBudget) {
    for (const name of names) {
      const directory = parseDirectory(name)
      if (directory === null || deletedTopics.has(directory.topicId) || !this.hasFiles(name)) continue
      const { topicId, index, incarnation } = directory
      hooks.deleting(keyOf(topicId, index), memberOf(this.identity.nodeId, incarnation), this.path)
    }
    return deleteReplicas.call(this, names, loopBudget)
  }
  const unwatchRings = watchRings((what) => hooks.violate(what))
  const unwatchAcknowledgements = watchAcknowledgements(hooks)
  return () => {
    unwatchAcknowledgements()
    unwatchRings()
    DataDirectory.prototype.delete = deleteReplicas
    Executor.open = open
    QuorumMember.prototype.processReady = processReady
    Raft.prototype.ready = ready
  }
}

function watchAcknowledgements(hooks: Hooks): () => void {
  const { propose, onCommitted } = QuorumMember.prototype
  const { apply } = ImageFollower.prototype
  QuorumMember.prototype.propose = function checked(this: QuorumMember, batch) {
    const proposed = propose.call(this, batch)
    hooks.proposed(this, batch, proposed)
    return proposed
  }
  QuorumMember.prototype.onCommitted = function checked(this: QuorumMember, endOffset, epoch, callback) {
    onCommitted.call(this, endOffset, epoch, (refused) => {
      if (refused === null) hooks.acknowledged(this, endOffset)
      callback(refused)
    })
  }
  ImageFollower.prototype.apply = function checked(this: ImageFollower, change) {
    hooks.metadataChanged(change)
    apply.call(this, change)
  }
  return () => {
    Object.assign(QuorumMember.prototype, { propose, onCommitted })
    ImageFollower.prototype.apply = apply
  }
}
