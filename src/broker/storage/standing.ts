/**
 * A replica's standing is what its broker remembers about it outside its directory. It decides whether the replica may
 * open and vote, so that one that has lost its files is never mistaken for a new one. This file has every
 * standing, and every change of one. standing-store.ts stores them.
 *
 * Being lost is not a standing: it is the absence of a file that the standing requires, and ends when that is put back.
 */
import { assert } from '../../base/assert.ts'
import type { RequirableFile } from '../../replica/required-files.ts'

export type Standing = StandingKind & {
  /** The files that back its promises. Each is listed after it is durable, and unlisted before it is removed. */
  readonly required: readonly RequirableFile[]
  /**
   * It has come back with a former disk, and has not met a leader since. It counted as lost while that disk was
   * unmounted, so the other replica of two may have continued alone.
   */
  readonly isReturned: boolean
  /** A start has truncated batches that it may have acknowledged, and it has not caught up with a leader since. */
  readonly isInDoubt: boolean
}

export type StandingKind =
  /** It has promised nothing, and may start empty. */
  | { readonly kind: 'new' }
  /** The replica has stored a Raft vote or synced its log. It refuses to open if its vote or log files are missing. */
  | { readonly kind: 'voter' }
  /** It has started empty under its old id. It votes, from `divergedEpoch` on, but campaigns only when it has caught up. */
  | { readonly kind: 'standIn'; readonly divergedEpoch: number }
  /** It was on a disk that has been replaced. Any files here are an older copy, so it does not open. */
  | { readonly kind: 'outdated'; readonly wasStandIn: boolean }
  /** It was deleted here, and only restored metadata can place it again. It must not start empty. */
  | { readonly kind: 'retired' }
  /** A release without incarnations has let it start empty, in a repair or after a loss (upgrade/earlier-copies.ts). */
  | { readonly kind: 'earlierCopy'; readonly cause: 'rejoin' | 'lost' }

export type StandingChange =
  /** It is about to promise something that `files` back. */
  | { readonly type: 'promised'; readonly files: readonly RequirableFile[] }
  /** It opens with files that are not listed: an earlier release has created them, or a crash came before their line. */
  | { readonly type: 'opened'; readonly files: readonly RequirableFile[] }
  /** Its files are about to be moved aside, or are presumed lost. It stays lost until they are put back. */
  | { readonly type: 'lost'; readonly files: readonly RequirableFile[] }
  /** The controller has given its broker a new disk, or a recovery of the cluster continues from a different copy. */
  | { readonly type: 'diskReplaced' }
  /** Its broker has started with a former disk. */
  | { readonly type: 'diskReturned' }
  /** It has met a leader, or its disk is no longer a former one. */
  | { readonly type: 'verified' }
  /** A start is about to truncate a doubtful tail (log/recovery/doubtful-tail.ts). */
  | { readonly type: 'doubted' }
  /** It has caught up since, or the write-ahead log has restored that tail. */
  | { readonly type: 'doubtEnded' }
  /** The leader of `epoch` has contradicted its committed log, which is about to be moved aside. */
  | { readonly type: 'diverged'; readonly epoch: number }
  /** An operator has accepted its loss. That lifts the restriction of a diverged one. */
  | { readonly type: 'lossAccepted' }
  /** After an accepted loss, it continues with the files that are left. */
  | { readonly type: 'resumed' }
  /** It has no usable log, and cannot get a new incarnation instead. */
  | { readonly type: 'emptied' }
  /** A stand-in has caught up, or a recovery has made it the only voter. */
  | { readonly type: 'caughtUp' }
  /** The controller has released it, and its directory is about to go. */
  | { readonly type: 'released' }
  /** Its promises are void: its directory is about to go or was salvaged, or a new incarnation takes its name. */
  | { readonly type: 'forgotten' }
  /** An earlier release has noted in forgotten/ that it replaces a damaged replica. */
  | { readonly type: 'migrated' }

/** Returns the standing after a change, and asserts that the change is legal. */
export function standingAfter(standing: Standing, change: StandingChange): Standing {
  const { kind, required, isReturned, isInDoubt } = standing
  const expect = (isLegal: boolean): void =>
    assert(isLegal, `a replica that is ${kind} can be ${change.type}`)
  const become = (to: StandingKind, files: readonly RequirableFile[] = []): Standing => ({
    ...to,
    required: files,
    isReturned,
    isInDoubt,
  })
  const requiring = (files: readonly RequirableFile[]): Standing => {
    const all = [...new Set([...required, ...files])]
    return become(
      (kind === 'new' || kind === 'retired') && all.length > 0 ? { kind: 'voter' } : standing,
      all,
    )
  }
  const isStandIn = kind === 'standIn' || (standing.kind === 'outdated' && standing.wasStandIn)
  const unlisted: StandingKind = { kind: kind === 'retired' ? kind : 'new' }
  switch (change.type) {
    case 'promised':
    case 'lost':
      return requiring(change.files)
    case 'opened':
      expect(kind !== 'outdated')
      return requiring(change.files)
    case 'diskReplaced':
      return become({ kind: 'outdated', wasStandIn: isStandIn }, required)
    case 'diskReturned':
      expect(kind !== 'outdated')
      return { ...standing, isReturned: true }
    case 'verified':
      return { ...standing, isReturned: false }
    case 'doubted':
    case 'doubtEnded':
      return { ...standing, isInDoubt: change.type === 'doubted' }
    case 'diverged':
      return become({ kind: 'standIn', divergedEpoch: change.epoch })
    case 'lossAccepted':
      return kind === 'standIn' ? become({ kind, divergedEpoch: 0 }, required) : standing
    case 'resumed':
      expect(standing.kind !== 'standIn' || standing.divergedEpoch === 0)
      return become(isStandIn ? { kind: 'standIn', divergedEpoch: 0 } : unlisted)
    case 'emptied':
      expect(standing.kind !== 'standIn' || standing.divergedEpoch === 0)
      return become({ kind: 'standIn', divergedEpoch: 0 })
    case 'caughtUp':
      expect(isStandIn)
      // A replica may still be open while its disk is replaced.
      if (kind === 'outdated') return become({ kind, wasStandIn: false }, required)
      return become({ kind: required.length > 0 ? 'voter' : 'new' }, required)
    case 'released':
      return { ...become({ kind: 'retired' }), isInDoubt: false }
    case 'forgotten':
      return { ...become(unlisted), isInDoubt: false }
    case 'migrated':
      if (kind !== 'new' && kind !== 'voter') return standing
      return become({ kind: 'earlierCopy', cause: 'rejoin' }, required)
  }
}

/** What an operator's accept-loss file holds: the lowest offset at which to continue, or consent to start over. */
export type AcceptedLoss = number | 'discard'

export interface FoundFiles {
  /** Whether the replica's directory holds any file. */
  readonly hasFiles: boolean
  /** Whether `orphans/` holds the directory of this very incarnation. */
  readonly isOrphaned: boolean
  readonly isOnlyReplica: boolean
}

/** Whether a replica that has no promises on record has used its id before. It must not start empty. */
export function wasUsed({ kind }: Standing, isOrphaned: boolean): boolean {
  return kind === 'retired' || (kind === 'new' && isOrphaned)
}

/** Whether a replica's log is gone from this broker, so that no election can gain by waiting for it. */
export function hasNoLog({ kind }: Standing): boolean {
  return kind === 'outdated' || kind === 'retired'
}

export type OpenAttempt =
  /** With every file that its standing requires. */
  | 'intact'
  /** With the intact part of its log. Only an only replica may: two could fill the same gap with different records. */
  | 'salvaged'
  /**
   * The replica continues with its log, in which no batch is damaged. Something else is wrong: either the log is an
   * older copy, or a small file is missing (the Raft vote, or the record of how far the log was synced).
   */
  | 'resumed'
  /** Empty. It does not campaign, because empty replicas could elect each other and reuse offsets. */
  | 'standIn'
  /** Empty, and it may be elected. */
  | 'startOver'

/** Returns the ways to open a replica after an accepted loss, the least lossy first. Damage leads to the next one. */
export function planOpen(standing: Standing, acceptedLoss: AcceptedLoss, found: FoundFiles): OpenAttempt[] {
  if (acceptedLoss === 'discard') return ['startOver']
  const intact: OpenAttempt[] = found.hasFiles || !wasUsed(standing, found.isOrphaned) ? ['intact'] : []
  if (found.isOnlyReplica) return [...intact, 'salvaged']
  return found.hasFiles ? [...intact, 'resumed', 'standIn'] : [...intact, 'standIn']
}
