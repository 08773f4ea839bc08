/** The temporary files of a command that runs benchmarks. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** A run writes gigabytes, which must not remain after an error or Ctrl-C. */
export function useOwnTemporaryDirectory(): void {
  const directory = mkdtempSync(join(tmpdir(), 'lograft-bench-'))
  process.env.TMPDIR = directory
  process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }))
  // The listeners stay, because a repeated signal would otherwise end the process before it has cleaned up.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(1))
}
