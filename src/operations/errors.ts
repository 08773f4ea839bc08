/** An operation has refused to begin, or has stopped. The lines say why, and what the user can do. */
export class OperationFailed extends Error {
  override name = 'OperationFailed'

  constructor(
    readonly lines: string | readonly string[],
    options?: { readonly cause: unknown },
  ) {
    super([lines].flat().join('\n'), options)
  }
}
