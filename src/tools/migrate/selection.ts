/** Selects topics or groups by patterns, in which `*` stands for any text. */
export class NameSelection {
  /** The patterns to include. An empty list selects all names. */
  readonly included: readonly string[]
  readonly excluded: readonly string[]
  readonly isEverything: boolean
  /** The patterns that contain a wildcard, and so may match names that the user has not listed. */
  readonly wildcards: readonly string[]
  readonly #includes: readonly RegExp[]
  readonly #excludes: readonly RegExp[]

  constructor(included: readonly string[] = [], excluded: readonly string[] = []) {
    this.included = included
    this.excluded = excluded
    this.isEverything = included.length + excluded.length === 0
    const patterns = included.length === 0 ? ['*'] : included
    this.wildcards = excluded.includes('*') ? [] : patterns.filter((pattern) => pattern.includes('*'))
    this.#includes = patterns.map(toRegExp)
    this.#excludes = excluded.map(toRegExp)
  }

  has(name: string): boolean {
    const matches = (pattern: RegExp) => pattern.test(name)
    return this.#includes.some(matches) && !this.#excludes.some(matches)
  }

  /** Returns the included patterns that match none of `names`. Such patterns are probably misspelled. */
  unmatched(names: readonly string[]): string[] {
    return this.included.filter(
      (pattern, at) => !names.some((name) => this.#includes[at]?.test(name)) && pattern !== '*',
    )
  }
}

function toRegExp(pattern: string): RegExp {
  const literals = pattern.split(/\*+/).map((text) => RegExp.escape(text))
  return new RegExp(`^${literals.join('.*')}$`, 's')
}
