import type { WritePurpose } from '../../src/io/world.ts'
import type { SharedSpace } from '../../src/log/shared-space.ts'

/** Disk space without a reserve. A purpose that `allowances` does not name is unlimited. */
export function fixedSpace(allowances: Partial<Record<WritePurpose, () => number>>): SharedSpace {
  return {
    allowance: (purpose) => allowances[purpose]?.() ?? Infinity,
    take: () => {},
    createFromReserve: () => false,
  }
}
