/** The result of the readiness probe. */
export interface Readiness {
  readonly isReady: boolean
  /** 'ready', with a warning if the disk is full, or the reason why not. */
  readonly status: string
}
