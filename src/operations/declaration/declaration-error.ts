export interface FileLine {
  readonly path: string
  /** null for the file as a whole. */
  readonly line: number | null
}

/** A declaration file is invalid, or the cluster has rejected what it declares. */
export class DeclarationError extends Error implements FileLine {
  override name = 'DeclarationError'
  readonly path: string
  readonly line: number | null

  constructor({ path, line }: FileLine, reason: string, options?: { readonly cause: unknown }) {
    super(`${path}${line === null ? '' : `, line ${line}`}: ${reason}`, options)
    this.path = path
    this.line = line
  }
}
