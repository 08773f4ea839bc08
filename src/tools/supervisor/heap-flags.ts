/** Sizes the heap of a broker that runs in a child process. V8 reads these flags only when a process starts. */

export interface HeapFacts {
  /** The broker's share of the memory. */
  readonly memoryBytes: number
  /** The heap of this process. */
  readonly heapBytes: number
  /** The flags that the operator has given to Node, which the child inherits. */
  readonly nodeFlags: string
}

const mebibyte = 2 ** 20

/**
 * With these flags a busy broker collects garbage less often. That costs up to 256 MiB of the heap, and 96 MiB for the
 * young generation of each busy thread, for which only a large share has room.
 * @see "Tuning" in docs/performance.md
 */
const largeInitialHeap = {
  flags: ['--min-semi-space-size=32', '--max-semi-space-size=32', '--initial-old-space-size=256'],
  memoryBytesMin: 4096 * mebibyte,
  heapBytesMin: 1024 * mebibyte,
}

/** Returns no flags if the heap is too small, or if the operator has sized its generations. */
export function initialHeapFlags({ memoryBytes, heapBytes, nodeFlags }: HeapFacts): readonly string[] {
  const { flags, memoryBytesMin, heapBytesMin } = largeInitialHeap
  const isSized = /semi[-_]space|initial[-_]old[-_]space|[-_]heap[-_]size/.test(nodeFlags)
  return isSized || memoryBytes < memoryBytesMin || heapBytes < heapBytesMin ? [] : flags
}
