/** Places the segments and offsets of a partition on a time axis. A position is a fraction of the axis length. */
import type { ResponseFrom } from '../../../http/routes/all.ts'

export type PartitionTimeline = ResponseFrom<'GET /api/topics/:topic/timeline'>['partitions'][number]
export type Segment = PartitionTimeline['segments'][number]
export type SegmentState = 'kept' | 'held' | 'deleted' | 'soon'

/** A rectangle on the time axis: one segment, or several adjacent ones that look alike and are too narrow to draw. */
export interface Block {
  readonly state: SegmentState
  readonly tier: Segment['tier']
  readonly baseOffset: number
  readonly oldestAgeMs: number
  endOffset: number
  ageMs: number
  bytes: number
  segments: number
  left: number
  right: number
}

/** The minimum width of a block, so that its fill pattern is visible even if it was written in an instant. */
const widthMin = 1 / 80

export function blocksOf(timeline: PartitionTimeline, axisMs: number): Block[] {
  const positionOf = (ageMs: number): number => Math.min(1, Math.max(0, 1 - ageMs / axisMs))
  const blocks: Block[] = []
  for (const segment of timeline.segments) {
    const { endOffset, bytes, tier, ageMs, oldestAgeMs = ageMs } = segment
    const baseOffset = Math.max(segment.baseOffset, timeline.logStart)
    if (endOffset <= baseOffset) continue
    const state = stateOf(segment, timeline)
    const [left, right] = [positionOf(oldestAgeMs), positionOf(ageMs)]
    const last = blocks.at(-1)
    if (last?.state === state && last.tier === tier && right - last.left < 2 * widthMin)
      Object.assign(last, { endOffset, ageMs, right, bytes: last.bytes + bytes, segments: last.segments + 1 })
    else
      blocks.push({ state, tier, baseOffset, endOffset, oldestAgeMs, ageMs, bytes, segments: 1, left, right })
  }
  separate(blocks)
  return blocks
}

/** Widens narrow blocks and moves their neighbors aside, so that no blocks overlap or extend past the axis. */
function separate(blocks: readonly Block[]): void {
  let edge = 0
  for (const block of blocks) {
    block.left = Math.max(block.left, edge)
    block.right = Math.max(block.right, block.left + widthMin)
    edge = block.right
  }
  edge = 1
  for (const block of blocks.toReversed()) {
    block.right = Math.min(block.right, edge)
    block.left = Math.max(0, Math.min(block.left, block.right - widthMin))
    edge = block.left
  }
}

function stateOf(segment: Segment, timeline: PartitionTimeline): SegmentState {
  if (segment.endOffset <= timeline.deletion.logStart) return 'deleted'
  if (segment.heldBy !== null || segment.baseOffset < endOfHold(timeline)) return 'held'
  return segment.endOffset <= timeline.deletionSoon.logStart ? 'soon' : 'kept'
}

/**
 * Segments are "held" when their deletion waits for an event, such as a new snapshot or an upload. Returns the offset
 * at which the held segments end, or 0 if the partition waits for nothing.
 */
function endOfHold({ outlook, segments, snapshots, highWatermark }: PartitionTimeline): number {
  switch (outlook?.heldBy) {
    case 'newer records':
      return segments[0]?.endOffset ?? 0
    case 'pinned group':
    case 'upload':
      return snapshots[0]?.offset ?? 0
    case 'snapshot name':
    case 'undo period':
      return snapshots.at(-1)?.offset ?? 0
    case 'no snapshot':
      return highWatermark
    default:
      return 0
  }
}

/** Estimates the position of an offset on the time axis, assuming that each block was written at an even pace. */
export function positionOfOffset(blocks: readonly Block[], offset: number): number {
  const block = blocks.find(({ endOffset }) => offset < endOffset)
  if (block === undefined) return blocks.at(-1)?.right ?? 1
  const { baseOffset, endOffset, left, right } = block
  return left + ((right - left) * Math.max(0, offset - baseOffset)) / (endOffset - baseOffset)
}
