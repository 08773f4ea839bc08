/**
 * The delete delay of a deleted topic. The controller records how long the objects have waited in the key of one more
 * object, so that its successor continues from there. That key sorts last in the topic's prefix, and is removed with it:
 *
 *     <cluster id>/<topic id>/waited/<time>-<ms waited by then>
 */
import type { SavedWait } from '../manifest-copy.ts'
import { DeleteWait } from './expiries.ts'
import type { UploadContext } from './tiered-partition.ts'

type DelayContext = Pick<UploadContext, 'store' | 'world' | 'clusterId' | 'deleteDelayMs'>

export const isDelayRecord = (key: string): boolean => parseRecord(key) !== null

function parseRecord(key: string): SavedWait | null {
  const [, atMs, waitedMs] = /\/waited\/(\d+)-(\d+)$/.exec(key) ?? []
  return atMs === undefined ? null : { atMs: Number(atMs), waitedMs: Number(waitedMs) }
}

export class DeletionDelay {
  readonly #context: DelayContext
  readonly #topicPrefix: string
  readonly #prefix: string
  /** null until the record in the store has been read. */
  #wait: DeleteWait | null = null
  #savedStep: number | null = null

  constructor(context: DelayContext, topicId: string) {
    this.#context = context
    this.#topicPrefix = `${context.clusterId}/${topicId}/`
    this.#prefix = `${this.#topicPrefix}waited/`
  }

  /** Whether the delay is running and its record is current, so that `advance` would only cost requests. */
  get isUpToDate(): boolean {
    return this.#savedStep !== null && this.#savedStep === this.#wait?.step
  }

  /** Makes the next `advance` begin the delay again. @throws StoreFaulted */
  async reset(): Promise<void> {
    this.#wait = null
    this.#savedStep = null
    await this.#remove(await this.#records())
  }

  /** Begins or continues the delay, and records it. Returns whether the objects have to wait. @throws StoreFaulted */
  async advance(): Promise<boolean> {
    this.#wait ??= await this.#load()
    const { step, saved } = this.#wait
    if (step === null) return false
    await this.#record(saved)
    this.#savedStep = step
    return true
  }

  async #record({ atMs, waitedMs }: SavedWait): Promise<void> {
    const key = `${this.#prefix}${Math.max(0, atMs)}-${waitedMs}`
    const earlier = (await this.#records()).filter((one) => one !== key)
    await this.#context.store.put(key, [Buffer.from('\n')])
    await this.#remove(earlier)
  }

  async #load(): Promise<DeleteWait> {
    const { store, world, deleteDelayMs } = this.#context
    const wait = new DeleteWait(world.clock, deleteDelayMs)
    const records = (await this.#records()).flatMap((key) => parseRecord(key) ?? [])
    const [latest] = records.sort((a, b) => b.waitedMs - a.waitedMs)
    if (latest !== undefined) wait.resume(latest)
    else if ((await store.list(this.#topicPrefix)).objects.length > 0) wait.begin()
    return wait
  }

  async #records(): Promise<string[]> {
    return (await this.#context.store.list(this.#prefix)).objects.map(({ key }) => key)
  }

  async #remove(keys: readonly string[]): Promise<void> {
    if (keys.length > 0) await this.#context.store.remove(keys)
  }
}
