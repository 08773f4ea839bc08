/** Finds values that went back, although operations overlap, in O(n log n). */
export interface Observation {
  readonly began: number
  readonly ended: number
  readonly value: number
}

/**
 * Yields each reader that saw less than what was known before it began, with that value. `known` and
 * `readers` may be the same list.
 */
export function* regressions<R extends Observation>(
  known: readonly Observation[],
  readers: readonly R[],
): Generator<{ reader: R; known: number }> {
  const byEnd = [...known].sort((a, b) => a.ended - b.ended)
  const byBeginning = [...readers].sort((a, b) => a.began - b.began)
  let at = 0
  let most = -Infinity
  for (const reader of byBeginning) {
    for (let next = byEnd[at]; next !== undefined && next.ended < reader.began; next = byEnd[++at]) {
      most = Math.max(most, next.value)
    }
    if (reader.value < most) yield { reader, known: most }
  }
}
