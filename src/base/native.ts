/**
 * Optional native packages. They only make lograft faster: each caller has an implementation in TypeScript as
 * well.
 *
 * They are loaded by `require` at first use and not by `import`, because an import that fails ends the
 * process (a package built for another Node version throws while it loads), and each package adds 3 to 15 ms
 * to the start.
 */
import { createRequire } from 'node:module'

/** Creates a `require` that bundlers leave alone, so that it finds what is installed when the program runs. */
export function runtimeRequire(): NodeJS.Require {
  // webpack replaces the result of a direct call with its own `require`, and warns about every computed name.
  // An application that was bundled as CommonJS has `__filename` instead of import.meta.url.
  return Reflect.apply(createRequire, undefined, [import.meta.url ?? __filename])
}

/**
 * The package's exports, or null when it is not installed or does not load on this Node. `isUsable` checks
 * that it has what the caller needs (`T`): a package with other exports counts as absent.
 */
export function loadNative<T>(name: string, isUsable: (exports: Partial<T>) => boolean): T | null {
  try {
    const exports = runtimeRequire()(name) as Partial<T>
    return isUsable(exports) ? (exports as T) : null
  } catch {
    // The package is not installed, not built, or built for another Node. codecImplementations() tells which
    // implementation is in use.
    return null
  }
}
