/**
 * Loads a script with the bytecode that an earlier process has compiled for it. The cache is code too, so it lies next
 * to the script, and only its owner may write it. Without a usable cache the script is compiled as usual.
 */
import { accessSync, constants, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Script } from 'node:vm'
import zlib from 'node:zlib'
import { runtime } from './runtime.ts'

/** What the script evaluates to. */
type Wrapper = (module: { exports: unknown }, require: NodeJS.Require, url: string) => void

export interface CachedScript<Exports> {
  readonly exports: Exports
  /** Stores the functions that were compiled so far, unless they came from the cache. Never throws. */
  readonly saveCache: () => void
}

const checksumBytes = 4

/** Returns null on a runtime without V8's code cache. */
export function loadCachedScript<Exports>(url: URL): CachedScript<Exports> | null {
  if (runtime !== 'Node') return null
  const filename = fileURLToPath(url)
  const cachePath = `${filename}.${process.arch}-${process.versions.v8}.cache`
  const source = readFileSync(filename)
  // V8 compares only the length of the source, and may crash on a damaged cache, so a checksum covers both.
  const sourceChecksum = zlib.crc32(source)
  const cachedData = readCache(cachePath, sourceChecksum)
  const script = new Script(source.toString(), { filename, cachedData })
  const module = { exports: {} }
  ;(script.runInThisContext() as Wrapper)(module, createRequire(url), url.href)
  const saveCache = (): void => {
    if (script.cachedDataRejected !== false) writeCache(cachePath, sourceChecksum, script)
  }
  return { exports: module.exports as Exports, saveCache }
}

function readCache(path: string, sourceChecksum: number): Buffer | undefined {
  try {
    const file = readFileSync(path)
    const data = file.subarray(0, -checksumBytes)
    return file.readUInt32BE(data.length) === zlib.crc32(data, sourceChecksum) ? data : undefined
  } catch {
    // The cache is missing, unreadable or shorter than its checksum.
    return undefined
  }
}

function writeCache(path: string, sourceChecksum: number, script: Script): void {
  const temporary = `${path}.${process.pid}.cache`
  try {
    accessSync(dirname(path), constants.W_OK)
    const data = script.createCachedData()
    const checksum = Buffer.alloc(checksumBytes)
    checksum.writeUInt32BE(zlib.crc32(data, sourceChecksum))
    try {
      writeFileSync(temporary, Buffer.concat([data, checksum]), { flag: 'wx', mode: 0o644 })
      renameSync(temporary, path)
    } finally {
      rmSync(temporary, { force: true })
    }
  } catch {
    // The installation is read-only or the disk is full. The next start only takes longer.
  }
}
