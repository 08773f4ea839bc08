/**
 * Decides what is done about each flaw that an inspection finds in a log. A start and the repair of a running log act on
 * the verdict, and `log verify` and `log repair` report it. @see docs/internals/storage.md#damage
 * @source TigerBeetle, the table of recovery cases in its journal.zig
 */

export type FlawKind =
  /** Bytes that are not the next batch. Above the recovery point, they were written completely. */
  | 'corrupt'
  /** Bad bytes above the recovery point that an interrupted write explains. */
  | 'torn'
  /** A bad sector. It is no sign of an interrupted write, so the batches on it may have been acknowledged. */
  | 'unreadable'
  /** Offsets without bytes: a segment is gone, ends early, or has zeros in their place. */
  | 'missing'
  /** Bytes between or after the batches of a closed segment, which hide no offset. */
  | 'stray'
  /** A file that tells what the log has promised is gone or incomplete. */
  | 'lostState'
  /** A damaged file that intact segments can replace. */
  | 'derivedState'

/** Where a flaw lies: in a deleted segment, below or above the recovery point, or in a log that has lost that point. */
export type Zone = 'deleted' | 'synced' | 'unsynced' | 'unknown'

export interface FlawFacts {
  readonly kind: FlawKind
  readonly zone: Zone
  /** Whether it is known which offsets it covers. If not, the replica may have acknowledged more than it knows of. */
  readonly isBounded: boolean
}

export type FlawVerdict =
  | 'ignore'
  /** The log opens, and writes the file again. */
  | 'rebuild'
  /** The log ends before the flaw. */
  | 'truncate'
  /** The flaw is a hole, which the peers fill. */
  | 'patch'
  /** The log does not open, and no file changes. */
  | 'refuse'

/** Matches every value. */
const _ = null

type Row = readonly [
  kind: FlawKind | null,
  zone: Zone | null,
  isBounded: boolean | null,
  alone: FlawVerdict,
  withPeers: FlawVerdict,
]

/** The first row that matches applies. Any other flaw is refused. */
// biome-ignore format: a table
const table: readonly Row[] = [
  // kind          zone        bounded  alone       with peers
  ['lostState',    _,          _,       'refuse',   'refuse'],
  ['derivedState', _,          _,       'rebuild',  'rebuild'],
  [_,              'deleted',  _,       'ignore',   'ignore'],
  ['stray',        'synced',   true,    'rebuild',  'rebuild'],
  [_,              'synced',   true,    'refuse',   'patch'],
  ['unreadable',   'unsynced', true,    'refuse',   'patch'],
  ['corrupt',      'unsynced', true,    'refuse',   'patch'],
  ['corrupt',      'unsynced', false,   'refuse',   'truncate'],
  ['torn',         'unsynced', _,       'truncate', 'truncate'],
  ['missing',      'unsynced', _,       'truncate', 'truncate'],
]

export function verdictOn(flaw: FlawFacts, hasPeers: boolean): FlawVerdict {
  const row = table.find(
    ([kind, zone, isBounded]) =>
      (kind ?? flaw.kind) === flaw.kind &&
      (zone ?? flaw.zone) === flaw.zone &&
      (isBounded ?? flaw.isBounded) === flaw.isBounded,
  )
  return row?.[hasPeers ? 4 : 3] ?? 'refuse'
}
