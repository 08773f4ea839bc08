import { keepNames } from '../base/error-copies.ts'
import { KafkaError } from '../base/errors.ts'

/** A table cannot build a correct state from its topic, or would lose it. */
export class TableFailed extends KafkaError {
  override name = 'TableFailed'
  constructor(topic: string, why: string, advice: string, cause?: unknown) {
    super('TABLE_FAILED', `table ${topic}: ${why}`, { advice, cause })
  }
}

/** The state of one key is unknown or incomplete. The table's other keys work. */
export class KeyFailed extends KafkaError {
  override name = 'KeyFailed'
  constructor(topic: string, why: string, advice: string) {
    super('KEY_FAILED', `table ${topic}: the key is unavailable, because ${why}`, { advice })
  }

  override get mayHaveSucceeded(): boolean {
    return false
  }
}

/** A write to a table has not taken effect, and never will. `cause` is the reason, such as a timeout. */
export class NotWritten extends KafkaError {
  override name = 'NotWritten'
  override readonly cause: KafkaError

  constructor(cause: KafkaError) {
    const { code, message, retriable, advice } = cause
    super(code, `nothing was written: ${message}`, { cause, retriable, advice })
    this.cause = cause
  }

  override get mayHaveSucceeded(): boolean {
    return false
  }
}

keepNames({ TableFailed, KeyFailed, NotWritten })
