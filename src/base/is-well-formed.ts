/** Whether a string has no half of a surrogate pair, which UTF-8 cannot encode. */
export const isWellFormed = (text: string): boolean =>
  (text as string & { isWellFormed(): boolean }).isWellFormed()
