/** Where in a request body something is wrong. All numbers begin at 1. */
export interface BodyPlace {
  readonly line?: number | undefined
  readonly record?: number | undefined
  readonly field?: string | undefined
}

/** A request body or a stored batch cannot be used. It needs no HTTP framework, so the worker thread can throw it. */
export class RecordFault extends Error {
  override name = 'RecordFault'
  readonly status: number
  /** Kafka's error code, where a broker would have refused the record. */
  readonly code: string | undefined
  readonly place: BodyPlace

  constructor(message: string, options: { status?: number; code?: string | undefined } & BodyPlace = {}) {
    super(message)
    const { status = 400, code, ...place } = options
    this.status = status
    this.code = code
    this.place = place
  }
}
