/** Where a read is in each of its partitions. */
import type { KnownTopic } from '../../gateway/gateway.ts'
import type { TopicReader } from '../../gateway/topic-reader.ts'
import { HttpProblem } from '../problem.ts'
import { type Cursor, formatCursor, topicTagOf } from './cursor.ts'

export type Order = 'oldest' | 'newest'

export interface StartQuery {
  readonly partition?: number | undefined
  readonly order: Order
  readonly from?: 'beginning' | 'end' | number | undefined
  readonly since?: number | undefined
}

/** The offsets from `from` to before `to` were removed before they were read. */
export interface Gap {
  readonly partition: number
  readonly from: number
  readonly to: number
}

export interface Bounds {
  readonly starts: ReadonlyMap<number, number>
  readonly ends: ReadonlyMap<number, number>
}

export class Positions {
  /** null for all partitions. */
  readonly partition: number | null
  readonly #topicTag: string
  readonly #offsets: number[]

  /** @throws HttpProblem 404 for an unknown partition */
  constructor(topic: KnownTopic, partition: number | null, offsets: readonly number[] = []) {
    const { name, id, partitionCount } = topic
    if (partition !== null && partition >= partitionCount) {
      const detail = `topic '${name}' has ${partitionCount} partitions, from 0 on`
      throw new HttpProblem(404, 'Unknown partition', detail)
    }
    this.partition = partition
    this.#topicTag = topicTagOf(id)
    this.#offsets = [...offsets]
  }

  /** @throws HttpProblem 400 for a cursor of other partitions, 410 for one of a different topic */
  static of(topic: KnownTopic, cursor: Cursor, { partition }: StartQuery): Positions {
    if (cursor.topicTag !== topicTagOf(topic.id)) {
      const detail = `the cursor belongs to a different topic, or '${topic.name}' was deleted and created again: start without it`
      throw new HttpProblem(410, 'Cursor expired', detail, 'UNKNOWN_TOPIC_ID')
    }
    if (partition !== undefined && partition !== cursor.partition) {
      const covered = cursor.partition === null ? 'all partitions' : `partition ${cursor.partition}`
      throw new HttpProblem(
        400,
        'Invalid cursor',
        `the cursor is for ${covered}, not for partition=${partition}`,
      )
    }
    return new Positions(topic, cursor.partition, cursor.offsets)
  }

  get cursor(): string {
    return formatCursor({ topicTag: this.#topicTag, partition: this.partition, offsets: this.#offsets })
  }

  partitionsOf({ partitionCount }: KnownTopic): number[] {
    return this.partition === null ? Array.from({ length: partitionCount }, (_, at) => at) : [this.partition]
  }

  get(partition: number): number {
    return this.#offsets[this.partition === null ? partition : 0] ?? 0
  }

  set(partition: number, offset: number): void {
    const at = this.partition === null ? partition : 0
    while (this.#offsets.length < at) this.#offsets.push(0)
    this.#offsets[at] = offset
  }

  /** Moves a position that retention has overtaken to the log start, and returns what it has missed. */
  skipTo(partition: number, start: number): Gap | null {
    const from = this.get(partition)
    if (from >= start) return null
    this.set(partition, start)
    return { partition, from, to: start }
  }

  /** Sets the positions that the query names. */
  async seek(
    reader: TopicReader,
    { order, from, since }: StartQuery,
    { starts, ends }: Bounds,
  ): Promise<void> {
    const found = since === undefined ? null : await reader.listOffsets([...ends.keys()], since)
    const at = from ?? (order === 'oldest' ? 'beginning' : 'end')
    for (const [partition, end] of ends) {
      const byTime = found?.get(partition)
      if (byTime !== undefined) this.set(partition, byTime < 0 ? end : byTime)
      else if (at === 'end') this.set(partition, end)
      else if (at === 'beginning') this.set(partition, starts.get(partition) ?? 0)
      else if (order === 'oldest' || at < (starts.get(partition) ?? 0)) this.set(partition, at)
      else this.set(partition, Math.min(at + 1, end))
    }
  }
}

/** Reads the start and end offsets, the starts first, so that none is above its end. */
export async function boundsOf(reader: TopicReader, positions: Positions): Promise<Bounds> {
  const partitions = positions.partitionsOf(reader.topic)
  const starts = await reader.listOffsets(partitions, 'start')
  return { starts, ends: await reader.listOffsets(partitions, 'end') }
}
