/** Validates the acknowledgements of one partition in a request. @source KIP-932, KIP-1222 */
import { Refused } from '../../base/errors.ts'
import {
  type FailureReason,
  type OutcomeKind,
  outcomeKinds,
  reasonLengthsMax,
} from '../../protocol/leases.ts'

/** The acknowledgement types, indexed by their code on the wire. */
export const acknowledgementTypes = ['gap', 'accept', 'release', 'reject', 'renew'] as const
export type AcknowledgementType = (typeof acknowledgementTypes)[number]

/** What a member with leases says has happened. protocol/leases.ts explains the fields. */
export interface Outcome {
  readonly kind: OutcomeKind
  readonly delayMs: number
  readonly dueMs: number
  readonly reason: FailureReason | null
  readonly copyTopic: string | null
}

export interface Acknowledgement {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly type: AcknowledgementType
  readonly outcome?: Outcome
}

type WireOutcome = Omit<Outcome, 'kind'> & { readonly kind: number }

export interface AcknowledgementBatch {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly acknowledgeTypes: readonly number[]
  readonly outcome: WireOutcome | null
}

const typesOfOutcome: Record<OutcomeKind, readonly AcknowledgementType[]> = {
  unstarted: ['release'],
  postponed: ['release'],
  failed: ['release', 'reject'],
  starting: ['renew'],
  startingAlone: ['renew'],
}

const topicLengthMax = 249

/**
 * Returns ascending, disjoint runs of one type each.
 * @param isRenewAck whether the request announces renewals
 * @throws Refused INVALID_REQUEST
 */
export function parseAcknowledgements(
  batches: readonly AcknowledgementBatch[],
  isRenewAck: boolean,
): Acknowledgement[] {
  const runs: (Acknowledgement & { lastOffset: number })[] = []
  for (const { firstOffset, lastOffset, acknowledgeTypes: codes, outcome } of batches) {
    const invalid = (why: string) =>
      new Refused('INVALID_REQUEST', `the acknowledgement of offsets ${firstOffset} to ${lastOffset} ${why}`)
    if (firstOffset < 0 || firstOffset > lastOffset) throw invalid('is not a range of offsets')
    if (firstOffset <= (runs.at(-1)?.lastOffset ?? -1))
      throw invalid('overlaps or precedes the one before it')
    if (codes.length !== 1 && codes.length !== lastOffset - firstOffset + 1)
      throw invalid(`has ${codes.length} types: it needs one, or one for each offset`)
    if (outcome !== null) {
      const kind = outcomeKinds[outcome.kind]
      const type = codes.length === 1 ? acknowledgementTypes[codes[0] ?? -1] : undefined
      if (kind === undefined || type === undefined || !typesOfOutcome[kind].includes(type))
        throw invalid(`has the outcome ${kind ?? outcome.kind}, which does not fit its type`)
      if (outcome.delayMs < 0) throw invalid('has a negative delay')
      if ((outcome.copyTopic?.length ?? 0) > topicLengthMax) throw invalid('names no valid topic')
      const reason = outcome.reason && truncatedReason(outcome.reason)
      runs.push({ firstOffset, lastOffset, type, outcome: { ...outcome, kind, reason } })
      continue
    }
    for (const [at, code] of codes.entries()) {
      const type = acknowledgementTypes[code]
      if (type === undefined) throw invalid(`has the unknown type ${code}`)
      if (type === 'renew' && !isRenewAck)
        throw invalid('renews a lock, but the request does not set IsRenewAck')
      const first = firstOffset + at
      const last = codes.length === 1 ? lastOffset : first
      const previous = runs.at(-1)
      if (previous?.type === type && previous.outcome === undefined && previous.lastOffset + 1 === first)
        previous.lastOffset = last
      else runs.push({ firstOffset: first, lastOffset: last, type })
    }
  }
  return runs
}

function truncatedReason({ message, className, code, stack }: FailureReason): FailureReason {
  return {
    message: clip(message, reasonLengthsMax.message),
    className: className && clip(className, reasonLengthsMax.className),
    code: code && clip(code, reasonLengthsMax.code),
    stack: stack && clip(stack, reasonLengthsMax.stack),
  }
}

/** Does not split a surrogate pair, half of which could not be stored. */
function clip(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text
  // Copy the slice, which would keep the whole text in memory.
  return Buffer.from(text.slice(0, lengthMax).replace(/[\ud800-\udbff]$/, '')).toString()
}
