/**
 * Comments in JSON, which Avro schemas may have. jsonc-parser is not used: its `stripComments` accepts a comment that
 * never ends, and the client would have to load the package.
 * @source org.apache.avro.Schema (1.12), which enables Jackson's ALLOW_COMMENTS
 */

/** Matches strings too, so that slashes in them are skipped. A token without an end extends to the end of the text. */
const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"?|\/\/[^\r\n]*|\/\*.*?(?:\*\/|$)/gs

const isComment = (token: string): boolean =>
  token.startsWith('//') || (token.startsWith('/*') && token.endsWith('*/') && token !== '/*/')

const blank = (comment: string): string => comment.replace(/[^\r\n]+/g, (line) => ' '.repeat(line.length))

/** Replaces line and block comments with spaces, so that a syntax error keeps its position. */
export function blankComments(text: string): string {
  if (!/\/[/*]/.test(text)) return text
  return text.replace(tokens, (token) => (isComment(token) ? blank(token) : token))
}

export function hasUnclosedComment(text: string): boolean {
  const last = text.match(tokens)?.at(-1) ?? ''
  return last.startsWith('/*') && !isComment(last)
}
