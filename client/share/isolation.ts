/**
 * The rule for crashes: after three crashes a record runs alone in its process, and after five it has failed, provided
 * that it ran alone at the last. Most crashes have nothing to do with any record, so the first ones cost no concurrency.
 */
import { crashesMax } from '../../src/protocol/leases.ts'
import { isNodeNetwork, type Transport } from '../base/transport.ts'
import type { Lease } from './record-lock.ts'

const crashesBeforeIsolation = 3

export function mustRunAlone({ crashes }: Lease): boolean {
  return crashes >= crashesBeforeIsolation
}

export function causesCrashes({ crashes, hasCrashedAlone }: Lease): boolean {
  return hasCrashedAlone && crashes >= crashesMax
}

/** The handlers of one share consumer. */
export interface IsolationMember {
  hasRunningHandlers(): boolean
  /** Called when an isolation has begun or ended, or when a handler has ended during one. */
  isolationChanged(): void
}

/** Keeps all share consumers of a process from starting handlers while one record runs alone, or waits to. */
export class JobIsolation {
  readonly #members = new Set<IsolationMember>()
  #holder: { readonly member: IsolationMember; readonly lock: object } | null = null

  get isActive(): boolean {
    return this.#holder !== null
  }

  get isProcessIdle(): boolean {
    return ![...this.#members].some((member) => member.hasRunningHandlers())
  }

  join(member: IsolationMember): void {
    this.#members.add(member)
  }

  leave(member: IsolationMember): void {
    this.#members.delete(member)
    if (this.#holder === null) return
    if (this.#holder.member === member) this.#holder = null
    this.#notify()
  }

  /** No isolation may be active. */
  begin(member: IsolationMember, lock: object): void {
    this.#holder = { member, lock }
    this.#notify()
  }

  /** Reports that a record no longer runs or waits to. That ends its own isolation, and may let that of another proceed. */
  recordEnded(lock: object): void {
    if (this.#holder === null) return
    if (this.#holder.lock === lock) this.#holder = null
    this.#notify()
  }

  #notify(): void {
    for (const member of this.#members) member.isolationChanged()
  }
}

/** The table is global, because a process may load several copies of the client. They all use the methods above. */
const key = Symbol.for('lograft.isolations')
const holder = globalThis as { [key]?: WeakMap<object, JobIsolation> }

/** Simulated processes share a real one, but each has its own network. */
export function isolationOf({ net }: Transport): JobIsolation {
  holder[key] ??= new WeakMap()
  const process = isNodeNetwork(net) ? globalThis : net
  const isolation = holder[key].get(process) ?? new JobIsolation()
  holder[key].set(process, isolation)
  return isolation
}
