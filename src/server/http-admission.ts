/** The verdict of the broker's limits on a new connection to the HTTP port. */
export type HttpAdmission =
  /** `release` stops counting the connection against the limits. It may be called more than once. */
  | { readonly outcome: 'admitted'; readonly release: () => void }
  | { readonly outcome: 'limited' | 'kept out'; readonly reason: string }

/** The HTTP connections between requests, which give way to a new one at a limit. */
export interface IdleConnections {
  /** Closes and releases one, of the given address or of any. Returns whether there was one. */
  evictIdle(address?: string): boolean
}
