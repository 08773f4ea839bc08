/**
 * Isolates records that may be crashing their process. After three crashes, a record runs alone in its process. After
 * five crashes the record fails, provided that it ran alone at the last crash. The first crashes do not reduce
 * concurrency, because most crashes are not caused by a record.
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

/** One share consumer, as `JobIsolation` sees it. */
export interface IsolationMember {
  hasRunningHandlers(): boolean
  /**
   * Called when a record is chosen to run alone in the process, and when that record has ended. In between, it is also
   * called whenever any other record ends, because the chosen record may then be able to start.
   */
  isolationChanged(): void
}

/** Keeps all share consumers of a process from starting handlers while one record runs alone or waits to run alone. */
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

  /**
   * Reserves the process for the record of `lock`, so that no consumer starts a handler for any other record. The
   * caller must first check that `isActive` is false.
   */
  begin(member: IsolationMember, lock: object): void {
    this.#holder = { member, lock }
    this.#notify()
  }

  /**
   * Reports that a record has stopped running or waiting. If the record was isolated, the isolation ends. Otherwise the
   * isolated record may now be able to start.
   */
  recordEnded(lock: object): void {
    if (this.#holder === null) return
    if (this.#holder.lock === lock) this.#holder = null
    this.#notify()
  }

  #notify(): void {
    for (const member of this.#members) member.isolationChanged()
  }
}

/**
 * The property of `globalThis` under which `JobIsolation` instances are stored. A module variable would not work: a
 * process may load several copies of the client package, and all copies must share one instance.
 */
const key = Symbol.for('lograft.isolations')
const holder = globalThis as { [key]?: WeakMap<object, JobIsolation> }

/** Returns the `JobIsolation` of this process. Simulated processes are told apart by their network objects. */
export function isolationOf({ net }: Transport): JobIsolation {
  holder[key] ??= new WeakMap()
  const process = isNodeNetwork(net) ? globalThis : net
  const isolation = holder[key].get(process) ?? new JobIsolation()
  holder[key].set(process, isolation)
  return isolation
}
