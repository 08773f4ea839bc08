/** Quotes `text` if a POSIX shell would not take it as one word, for commands that messages suggest. */
export function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`
}
