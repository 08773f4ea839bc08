/** Parses values that are one of a fixed set of words (docs/reference/units.md). */

/** Normalizes a word for comparison. `-` and `_` are dropped only after a letter, so that -1 differs from 1. */
const folded = (text: string): string =>
  text
    .trim()
    .toLowerCase()
    .replace(/(?<=[a-z])[-_](?=[a-z\d])/g, '')

/** Returns the choice that the text names, or null. DescribeConfigs, DESCRIBE_CONFIGS and describe-configs are the same. */
export function parseChoice<const Choice extends string>(
  text: string,
  choices: readonly Choice[],
): Choice | null {
  const wanted = folded(text)
  return choices.find((choice) => folded(choice) === wanted) ?? null
}
