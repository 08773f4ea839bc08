import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

/** Returns the result of `work`, which runs on `platform` with these functions of node:fs. */
export function imitating<T>(
  platform: NodeJS.Platform,
  calls: { [N in keyof typeof fs]?: unknown },
  work: () => T,
): T {
  const own = process.platform
  const originals = Object.fromEntries(Object.keys(calls).map((name) => [name, Reflect.get(fs, name)]))
  const become = (value: NodeJS.Platform, functions: object): void => {
    Object.defineProperty(process, 'platform', { value })
    Object.assign(fs, functions)
    syncBuiltinESMExports()
  }
  become(platform, calls)
  try {
    return work()
  } finally {
    become(own, originals)
  }
}
