/** A network for brokers that must listen off loopback. It has no way out, and ends with the test. */
import { execFileSync } from 'node:child_process'
import { isInNamespaces, runInNamespaces, whyNoNamespaces } from '../nemesis/namespaces.ts'
import { isolatedMain } from '../runner/test-process.ts'

/** The address of machine `n`, from 1 to 254. */
export const addressOf = (n: number): string => `10.99.0.${n}`

/**
 * Runs the calling test file again in namespaces of its own, and ends this process with its result. Returns in those
 * namespaces, where every `addressOf` is local, or with the reason to skip.
 */
export async function enterOwnNetwork(): Promise<string | false> {
  if (isInNamespaces()) {
    execFileSync('ip', ['-batch', '-'], { input: `link set lo up\naddress add ${addressOf(1)}/24 dev lo` })
    return false
  }
  const reason = whyNoNamespaces()
  if (reason !== false) return `platform: ${reason}`
  return process.exit(await runInNamespaces(isolatedMain, process.argv.slice(1)))
}
