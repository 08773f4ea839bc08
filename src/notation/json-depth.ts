/** Deeper JSON could exhaust the stack of JSON.stringify, or that of a client which parses the whole response. */
export const depthMax = 500

export function isTooDeep(json: unknown, levels = depthMax): boolean {
  if (typeof json !== 'object' || json === null) return false
  return levels === 0 || Object.values(json).some((inner) => isTooDeep(inner, levels - 1))
}
