/** A 32-bit hash of text. Snapshots of tables and conditional appends contain it, so it must not change. */

export function hashText(text: string, seed = 1): number {
  let hash = mix(seed + text.length)
  for (let at = 0; at < text.length; at++) hash = mix(hash ^ text.charCodeAt(at))
  return hash
}

/** The shift makes the hash nonlinear, so that opposite changes of two texts do not cancel out in a sum of hashes. */
export function mix(value: number): number {
  const product = Math.imul(value, 0x9e3779b1)
  return product ^ (product >>> 15)
}
