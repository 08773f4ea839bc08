/**
 * Makes each list in a pattern of `t.match`, `t.has` or `t.rejects` describe the whole list. tap ignores further items, so
 * `{ findings: [] }` alone accepts any findings. The items themselves remain patterns.
 */
export function whole<Pattern>(pattern: Pattern): Pattern {
  if (Array.isArray(pattern)) {
    const { length } = pattern
    // The entry after the last one makes a failure show the first surplus item.
    return { ...pattern.map(whole), [length]: undefined, length, constructor: Array } as Pattern
  }
  if ((pattern as object | null)?.constructor !== Object) return pattern
  const entries = Object.entries(pattern as object).map(([name, value]) => [name, whole(value)])
  return Object.fromEntries(entries)
}
