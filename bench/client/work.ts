/** The work of one turn, and the interface through which a library does it. */

export interface Work {
  readonly library: string
  readonly bootstrap: string
  readonly topic: string
  readonly kind: 'single' | 'batched' | 'consume'
  readonly valueBytes: number
  /** Records. */
  readonly count: number
}

export interface Library {
  /** Sends these values to the topic in one call, acks=all; resolves when they are acknowledged. */
  send(topic: string, values: readonly Buffer[]): Promise<void>
  /** Reads from the beginning, as a group of one, until `count` records were seen; resolves with the bytes of their values. */
  consume(topic: string, count: number): Promise<number>
  close(): Promise<void>
}
