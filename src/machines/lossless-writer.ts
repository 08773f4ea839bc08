import { assert } from '../base/assert.ts'
import { Writer } from '../base/writer.ts'

/** A `Writer` that rejects values it would alter: the leader applies the change itself, and followers its bytes. */
export class LosslessWriter extends Writer {
  override compactString(value: string): void {
    assert(value.isWellFormed(), 'a string is well-formed Unicode')
    super.compactString(value)
  }

  override nearest64(value: number): void {
    assert(Math.abs(value) <= 2 ** 63, `${value} is of type int64`)
    super.nearest64(value)
  }
}
