import { PatchExchange } from '../../../src/broker/repair/patch-exchange.ts'
import { noPatch } from '../../../src/log/damage/patch.ts'

/**
 * Makes all patches in this process arrive empty, so that a damaged replica can only be rebuilt as a whole. Returns a
 * function that undoes it.
 */
export function withholdPatches(): () => void {
  const { fetch } = PatchExchange.prototype
  PatchExchange.prototype.fetch = async function withholding(this: PatchExchange, ...args) {
    return { ...(await fetch.apply(this, args)), patch: noPatch }
  }
  return () => {
    PatchExchange.prototype.fetch = fetch
  }
}
