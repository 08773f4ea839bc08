import { KafkaError } from '../../client/client.ts'

/** An operation has refused to begin, or has stopped. The lines say why, and what the user can do. */
export class OperationFailed extends Error {
  override name = 'OperationFailed'
  readonly lines: string | readonly string[]

  constructor(lines: string | readonly string[], options?: { readonly cause: unknown }) {
    super([lines].flat().join('\n'), options)
    this.lines = lines
  }
}

/** Resolves with null if a request is refused or gets no response. */
export async function nullIfRefused<Result>(response: Promise<Result>): Promise<Result | null> {
  try {
    return await response
  } catch (error) {
    if (error instanceof KafkaError) return null
    throw error
  }
}
