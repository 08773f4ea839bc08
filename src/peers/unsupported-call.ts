import { Refused } from '../base/errors.ts'

/**
 * The peer has no handler for a call, so nothing was carried out: it runs an older release. A peer that has not
 * applied the caller's registration yet responds in the same way, so do not cache the result.
 */
export class UnsupportedCall extends Refused {
  constructor(kind: number) {
    // Callers recognize the refusal by this text, which all releases send.
    super('UNSUPPORTED_VERSION', `requests of kind ${kind} are not served`)
  }
}
