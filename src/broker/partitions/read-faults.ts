import { Faulted } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'

/** The partition whose records are read. */
interface ReadSource {
  readonly name: string
  readonly isClosed: boolean
  damaged(fault: Faulted): void
}

/** Reports records that cannot be read. */
export class ReadFaults {
  readonly #partition: ReadSource
  readonly #onEvent: (event: BrokerEvent) => void
  /** The message of the last fault, which is reported once: a consumer repeats its fetch. */
  #reported = ''

  constructor(partition: ReadSource, onEvent: (event: BrokerEvent) => void) {
    this.#partition = partition
    this.#onEvent = onEvent
  }

  async report<T>(read: Promise<T>): Promise<T> {
    try {
      return await read
    } catch (error) {
      if (error instanceof Faulted) this.#readFailed(error)
      throw error
    }
  }

  #readFailed(fault: Faulted): void {
    const { message, door } = fault
    const { name, isClosed } = this.#partition
    if (isClosed || message === this.#reported) return
    this.#reported = message
    this.#onEvent({
      level: 'error',
      event: 'partition.read.failed',
      message: `records of ${name} cannot be read, and consumers get an error: ${message}`,
      partition: name,
    })
    if (door === 'bytes') this.#partition.damaged(fault)
  }
}
