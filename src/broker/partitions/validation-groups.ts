/**
 * Sends the small compressed batches that arrive together, usually those of one request, to a thread in one message.
 * A message for each batch would cost the event loop about as much as validating it.
 */
import { Semaphore } from '../../io/waiting.ts'
import type { ProduceRules, Verdict } from '../../records/produce-rules.ts'
import type { GroupOutcome } from '../../records/validation-thread.ts'
import { leastLoaded, type ValidationThread } from './validation-threads.ts'

interface Member {
  readonly records: Buffer
  readonly rules: ProduceRules
  readonly resolve: (verdict: Verdict | null) => void
}

/** Less than this is not worth the round trip to a thread. */
const groupBytesMin = 16 * 1024
/** A group is sent when it reaches either limit. They bound its copy, and the time for which it occupies a thread. */
const groupBytesMax = 512 * 1024
const groupBatchesMax = 128
const groupsPerThread = 2

export class ValidationGroups {
  readonly #threads: readonly ValidationThread[]
  readonly #workBytesMax: number
  readonly #slots: Semaphore
  #members: Member[] = []
  #bytes = 0

  /** @param workBytesMax for each batch, as in `validateRecordsIfSmall` */
  constructor(threads: readonly ValidationThread[], workBytesMax: number) {
    this.#threads = threads
    this.#workBytesMax = workBytesMax
    this.#slots = new Semaphore(threads.length * groupsPerThread)
  }

  /** Resolves with null when the batch has to be validated on its own. `records` must stay valid until it resolves. */
  validate(records: Buffer, rules: ProduceRules): Promise<Verdict | null> {
    return new Promise((resolve) => {
      if (this.#members.length === 0) queueMicrotask(() => void this.#flush())
      this.#members.push({ records, rules, resolve })
      this.#bytes += records.length
      if (this.#bytes >= groupBytesMax || this.#members.length >= groupBatchesMax) void this.#flush()
    })
  }

  async #flush(): Promise<void> {
    const members = this.#members
    const bytes = this.#bytes
    this.#members = []
    this.#bytes = 0
    const outcomes = bytes < groupBytesMin ? [] : await this.#run(members, bytes)
    for (const [index, { records, resolve }] of members.entries()) {
      const outcome = outcomes[index] ?? null
      resolve(outcome === null || 'code' in outcome ? outcome : { records, schemaIds: outcome.schemaIds })
    }
  }

  async #run(members: readonly Member[], bytes: number): Promise<GroupOutcome> {
    await this.#slots.acquire()
    try {
      const copy = new Uint8Array(bytes)
      let end = 0
      const batches = members.map(({ records, rules }) => {
        const from = end
        copy.set(records, from)
        end += records.length
        return { from, end, rules }
      })
      const task = { records: copy, batches, workBytesMax: this.#workBytesMax }
      const outcome = await leastLoaded(this.#threads).run(task, [copy.buffer])
      return Array.isArray(outcome) ? outcome : []
    } catch {
      // There is no memory for the copy. Each batch is validated on its own, which reports a lasting failure.
      return []
    } finally {
      this.#slots.release()
    }
  }
}
