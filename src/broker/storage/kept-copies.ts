/**
 * The copies of logs that a broker keeps outside `partitions/`. Each is a directory `<replica>.<time>[.<reason>]`:
 *
 *     reason      holds                                                     goes
 *     loss        committed records that the partition has lost             when an operator discards it
 *     orphan      a replica that the cluster does not know (in `orphans/`)  when an operator discards it
 *     damaged     a replica that was corrupt, incomplete or an older copy   with its records; for lack of space, once copied
 *     unchecked   a replica that has yet to be compared with its leader     after that, unless it is a loss or in doubt
 *     doubt       such a replica, whose last records the leader lacks       with its records, or for lack of space
 *     tail        records that a replica has truncated                      with its records, or for lack of space
 *     torn        a doubtful tail, which may have been acknowledged         with its records
 *
 * A loss has no suffix, and neither has anything but a tail that earlier releases have kept. Records in doubt were
 * never acknowledged, unless a majority was restored from older copies. See replicas/kept-copy-sweeper.ts.
 */
import { shellWord } from '../../base/shell-word.ts'
import type { Disk } from '../../io/world.ts'

export const keptReasons = ['loss', 'orphan', 'damaged', 'unchecked', 'doubt', 'tail', 'torn'] as const
export type KeptReason = (typeof keptReasons)[number]

export interface KeptCopy {
  readonly path: string
  /** The name that it had in `partitions/`. */
  readonly name: string
  readonly keptAtMs: number
  readonly reason: KeptReason
}

export const waitsForOperator = ({ reason }: KeptCopy): boolean => reason === 'loss' || reason === 'orphan'

export function keptPath(dataDir: string, { name, keptAtMs, reason }: Omit<KeptCopy, 'path'>): string {
  const path = `${dataDir}/${reason === 'orphan' ? 'orphans' : 'damaged'}/${name}.${Math.floor(keptAtMs)}`
  return reason === 'loss' || reason === 'orphan' ? path : `${path}.${reason}`
}

/** Returns null for a path that is not that of a kept copy. */
export function parseKeptPath(path: string): KeptCopy | null {
  const [, parent, name, time, suffix] =
    /(?:^|[/\\])(damaged|orphans)[/\\]([^/\\]+?)\.(-?\d+)(?:\.(damaged|unchecked|doubt|tail|torn))?$/.exec(
      path,
    ) ?? []
  if (name === undefined) return null
  const reason = parent === 'orphans' ? 'orphan' : ((suffix as KeptReason | undefined) ?? 'loss')
  return { path, name, keptAtMs: Number(time), reason }
}

/** Oldest first. @throws Faulted */
export function keptCopiesIn(disk: Disk, dataDir: string): KeptCopy[] {
  return [`${dataDir}/damaged`, `${dataDir}/orphans`]
    .filter((parent) => disk.stat(parent)?.isFolder === true)
    .flatMap((parent) => disk.list(parent).flatMap((name) => parseKeptPath(`${parent}/${name}`) ?? []))
    .sort((a, b) => a.keptAtMs - b.keptAtMs)
}

/** @throws Faulted */
export function bytesUnder(disk: Disk, path: string): number {
  const { size = 0, isFolder = false } = disk.stat(path) ?? {}
  return isFolder ? disk.list(path).reduce((sum, name) => sum + bytesUnder(disk, `${path}/${name}`), 0) : size
}

/** Quotes the path, unless a shell takes it as it is. */
export function recoverCommand(path: string): string {
  const isWindowsPath = /^[a-z]:[\w\\/.~-]+$/i.test(path)
  const flags = parseKeptPath(path)?.reason === 'torn' ? ' --skip-corrupt' : ''
  return `lograft log recover ${isWindowsPath ? path : shellWord(path)}${flags}`
}

export const recoveryAdvice = (path: string): string =>
  `\`${recoverCommand(path)}\` appends the missing records to the partition, and \`lograft log discard\` ` +
  'deletes the copy (see "Records that the leader lacks" in docs/recovery.md)'
