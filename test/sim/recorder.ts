/**
 * Records a run: the history for the checker, and a hash of everything that happened, by which two runs of a
 * seed are compared.
 */
import { createHash } from 'node:crypto'
import type { Clock } from '../../src/io/world.ts'
import type { Copy, History, Operation, Outcome, Policy } from './checker/history.ts'

type Finished<O> = O extends Operation ? Omit<O, 'began' | 'ended' | 'outcome' | 'process'> : never

export interface Begun {
  /** Ends the operation. Its outcome is 'info' when nobody knows whether it took effect. */
  end(outcome: Outcome, operation: Finished<Operation>): void
}

export class Recorder {
  readonly operations: Operation[] = []
  readonly disruptions: number[] = []
  readonly unsynced = new Set<string>()
  /**
   * Partitions whose producers have given up batches, because a queue was full, or the clock of a broker was set back by
   * more than their timestamps may be ahead.
   */
  readonly refusedForGood = new Set<string>()
  /** The epochs whose leader served reads while full disks kept it from committing, as '<quorum> <epoch>'. */
  readonly readOnlyEpochs = new Set<string>()
  /** See `History.earlyStarts`. */
  readonly earlyStarts = new Set<string>()
  /** By '<topic>-<partition>': the name of its quorum. */
  readonly quorumNames = new Map<string, string>()
  /** The partitions that have lost a majority of their disks, and so may have lost committed records. */
  readonly startedOver = new Set<string>()
  /** See `History.gaps`. */
  readonly gaps = new Set<string>()
  readonly policies = new Map<string, Policy>()
  readonly copies: Copy[] = []
  readonly repeatable = new Set<string>()
  /** Violations that are not a matter of the history. */
  readonly violations: string[] = []
  /** How often each notable event happened. */
  readonly counts = new Map<string, number>()
  readonly lines: string[] = []
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #keepsLines: boolean
  readonly #hash = createHash('sha256')
  #sequence = 0
  #hasEndedAtLimit = false

  constructor(clock: Pick<Clock, 'monotonic'>, keepsLines: boolean) {
    this.#clock = clock
    this.#keepsLines = keepsLines
  }

  trace(line: string): void {
    const text = `${this.#clock.monotonic().toFixed(3)} ${line}`
    this.#hash.update(text).update('\n')
    if (this.#keepsLines) this.lines.push(text)
  }

  get hash(): string {
    return this.#hash.copy().digest('hex').slice(0, 16)
  }

  count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1)
  }

  violate(what: string): void {
    if (this.#hasEndedAtLimit || this.violations.includes(what)) return
    this.violations.push(what)
    this.trace(`VIOLATION ${what}`)
  }

  /** Ends the run at a loss that the manual documents, because every later check would report its consequences. */
  endAtLimit(name: string): void {
    this.count(name)
    this.trace(`LIMIT ${name}`)
    this.#hasEndedAtLimit = true
  }

  get hasEndedAtLimit(): boolean {
    return this.#hasEndedAtLimit
  }

  disrupt(): void {
    this.disruptions.push(++this.#sequence)
  }

  /** The partition may lose records now. Its history so far is checked on its own, under another key. */
  startOver(key: string): void {
    this.startedOver.add(key)
    const holdsOffsets = key.startsWith('__consumer_offsets-')
    const isAffected = (one: Operation): boolean =>
      one.kind === 'commit' || one.kind === 'committed' ? holdsOffsets : one.key === key
    for (const [i, one] of [...this.operations].entries()) {
      if (!isAffected(one)) continue
      const earlier = `${one.key} before the loss of ${key}`
      const policy = this.policies.get(one.key)
      if (policy !== undefined) this.policies.set(earlier, policy)
      // The log may keep any of these records, and the start that a client has asked for.
      const open = { outcome: 'info', ended: Infinity } as const
      if (one.outcome !== 'fail' && one.kind === 'send')
        this.operations.push({ ...one, ...open, offset: null })
      if (one.outcome !== 'fail' && (one.kind === 'trim' || one.kind === 'commit'))
        this.operations.push({ ...one, ...open })
      this.operations[i] = { ...one, key: earlier }
    }
  }

  begin(process: string): Begun {
    const began = ++this.#sequence
    return {
      end: (outcome, operation) => {
        const ended = ++this.#sequence
        const timed = { process, began, ended: outcome === 'info' ? Infinity : ended, outcome }
        this.operations.push({ ...operation, ...timed } as Operation)
        this.trace(`${process} ${outcome} ${describe(operation)}`)
      },
    }
  }

  history(): History {
    const { operations, disruptions, unsynced, policies, copies, repeatable, earlyStarts, startedOver } = this
    return {
      operations,
      disruptions,
      unsynced,
      policies,
      copies,
      repeatable,
      earlyStarts,
      startedOver,
      gaps: this.gaps,
    }
  }
}

function describe(operation: Finished<Operation>): string {
  if (operation.kind !== 'poll') return JSON.stringify(operation)
  const { records, ...rest } = operation
  return `${JSON.stringify(rest)} ${records.map(([offset, value]) => `${offset}:${value}`).join(' ')}`
}
