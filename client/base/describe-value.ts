/** Returns an application's invalid value as text for an error message. */
export function describeValue(value: unknown): string {
  if (typeof value === 'string') return `'${value}'`
  if (typeof value === 'function') return 'a function'
  if (Array.isArray(value)) return 'a list'
  if (typeof value !== 'object' || value === null) return String(value)
  // Name the built-in classes that people pass in the place of plain data.
  const [, type] = /^\[object (Date|Map|Set|Promise)]$/.exec(Object.prototype.toString.call(value)) ?? []
  return type === undefined ? 'an object' : `a ${type}`
}
