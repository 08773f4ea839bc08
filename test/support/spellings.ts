/** Other ways to write the name of a resource: what some layer might trim, fold, decode or take for a prefix. */
import fc from './fast-check.ts'

const prefixes = [' ', '\t', '\uFEFF', '\u200B', '.', './', '../', '/', '*', 'x,', '__snapshots.', 'User:']
const suffixes = [' ', '\n', '\0', '.', '/', '/.', ';x', '#x', '?x', '*', ',x', '-0', ':0', '-value', '-key']

const rewrites: readonly ((name: string) => string)[] = [
  ...prefixes.map((prefix) => (name: string) => prefix + name),
  ...suffixes.map((suffix) => (name: string) => name + suffix),
  (name) => name.toUpperCase(),
  (name) => name.replaceAll('.', '_'),
  (name) => name.replace(/[a-z]/, (letter) => `%${letter.charCodeAt(0).toString(16)}`),
  // The full-width form of a letter, which NFKC folds.
  (name) => name.replace(/[a-z]/, (letter) => String.fromCharCode(letter.charCodeAt(0) + 0xfee0)),
  (name) => JSON.stringify(name),
]

/** Includes the name itself. */
export const spellingsOf = (name: string): fc.Arbitrary<string> =>
  fc
    .array(fc.constantFrom(...rewrites), { maxLength: 2 })
    .map((chosen) => chosen.reduce((spelled, rewrite) => rewrite(spelled), name))
