/**
 * Checks that text from clients can be replicated. A string in a change has at most 32767 bytes, as in the protocol. A
 * string from a request can still exceed that: each invalid UTF-8 byte is read as U+FFFD, which takes three bytes.
 */
import { stringSizeMax } from '../../base/bytes.ts'
import { Refused } from '../../base/errors.ts'

export function isStorable(text: string): boolean {
  if (!text.isWellFormed()) return false
  // A UTF-16 unit takes three bytes at most, so the bytes of a short text need no counting.
  return text.length * 3 <= stringSizeMax || Buffer.byteLength(text) <= stringSizeMax
}

/** @throws Refused INVALID_REQUEST */
export function checkStorable(...texts: readonly string[]): void {
  if (!texts.every(isStorable))
    throw new Refused(
      'INVALID_REQUEST',
      'a name in this request is longer than 32767 bytes, or is not valid Unicode',
    )
}
