/**
 * Decides what `migrate --follow` reports: each note or problem when it first appears, and each problem when it clears.
 */
import { abridged, counted, noteOn, type Remark, resourceKey } from './findings.ts'

export class RemarkLog {
  /** The latest notes and problems of each migration step, such as copying topics or schemas. */
  readonly #remarks = new Map<unknown, readonly Remark[]>()

  get problems(): Remark[] {
    return [...this.#remarks.values()].flat().filter(({ type }) => type === 'problem')
  }

  /**
   * Stores `remarks` as the latest notes and problems of the migration step `part`. Returns what to report: the new
   * remarks, and a note for each problem that has cleared.
   */
  update(part: unknown, remarks: readonly Remark[]): Remark[] {
    const [previous, problemsBefore] = [this.#remarks.get(part) ?? [], this.problems]
    const known = new Set(previous.map(identityOf))
    const arisen = remarks.filter((one) => !known.has(identityOf(one)))
    // A problem without a resource name means that the whole step failed. The step then has not checked the individual
    // resources, so keep the previous remarks about them.
    const hasFailed = remarks.some(({ type, name }) => type === 'problem' && name === '')
    const current = new Set(remarks.map(resourceKey))
    const kept = hasFailed ? previous.filter((one) => !current.has(resourceKey(one))) : []
    this.#remarks.set(part, [...remarks, ...kept])
    const failing = new Set(this.problems.map(resourceKey))
    const cleared = new Map(
      problemsBefore.filter((one) => !failing.has(resourceKey(one))).map((one) => [resourceKey(one), one]),
    )
    return folded([...arisen, ...[...cleared.values()].map((one) => noteOn(one, 'the problem has cleared'))])
  }
}

const wordsOf = ({ message }: Remark): string => message.replace(/\d+/g, '')

/** The key for detecting a repeated note or problem. It ignores the numbers in the message, such as offsets. */
const identityOf = (remark: Remark): string => `${resourceKey(remark)} ${wordsOf(remark)}`

/** Merges notes or problems that several partitions share into one, because an outage hits many partitions at once. */
function folded(remarks: readonly Remark[]): Remark[] {
  const alike = Map.groupBy(remarks, (one) =>
    one.kind === 'partition' ? `${one.type} ${wordsOf(one)}` : `${resourceKey(one)} ${one.message}`,
  )
  return [...alike.values()].flatMap(([first, ...others]) => {
    if (first?.kind !== 'partition' || others.length === 0) return first ?? []
    const names = abridged(others.map(({ name }) => name))
    return {
      ...first,
      message: `${first.message}; likewise for ${counted(others.length, 'other partition')}: ${names}`,
    }
  })
}
