/** Nouns with their numbers or names, for messages. */

/** Returns '1 partition' or '3 partitions'. */
export function count(number: number, noun: string, plural = `${noun}s`): string {
  return `${number} ${number === 1 ? noun : plural}`
}

/** Returns 'topic a' or 'topics a, b'. */
export function named(noun: string, names: readonly (string | number)[]): string {
  return `${noun}${names.length === 1 ? '' : 's'} ${names.join(', ')}`
}
