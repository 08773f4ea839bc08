import { assert } from '../base/assert.ts'
import { Writer } from '../base/writer.ts'

const loneSurrogate = /\p{Surrogate}/u

/** UTF-8 has no encoding for half of a surrogate pair, which would be read back as U+FFFD. */
export function isWellFormed(text: string): boolean {
  return !loneSurrogate.test(text)
}

/** Also rejects what `Writer` approximates, because the leader applies a change and its followers the bytes. */
export class LosslessWriter extends Writer {
  override compactString(value: string): void {
    assert(isWellFormed(value), 'a string is well-formed Unicode')
    super.compactString(value)
  }

  override nearest64(value: number): void {
    assert(Math.abs(value) <= 2 ** 63, `${value} is of type int64`)
    super.nearest64(value)
  }
}
