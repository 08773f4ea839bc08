/**
 * commit-regress: the committed offset of a group is a register. A fetch returns an offset that was
 * committed, and no newer commit may have ended before the fetch began. A commit without a response may take
 * effect at any time, or never. An offset whose retention is over may be gone.
 */
import type { Anomaly, Commit, Committed } from './history.ts'
import { anomaly, type HistoryIndex } from './history-index.ts'

export function* commitRegressions({ operations }: HistoryIndex): Generator<Anomaly> {
  const relevant = operations.filter(
    (one): one is Commit | Committed =>
      (one.kind === 'commit' && one.outcome !== 'fail') || (one.kind === 'committed' && one.outcome === 'ok'),
  )
  for (const register of Map.groupBy(relevant, ({ group, key }) => `${group} ${key}`).values()) {
    const commits = register.filter((one): one is Commit => one.kind === 'commit')
    const fetches = register.filter(
      (one): one is Committed => one.kind === 'committed' && !mayHaveExpired(one, commits),
    )
    for (const fetch of fetches) {
      const fault = violationOf(fetch, commits)
      if (fault !== null) yield anomaly('commit-regress', fetch.key, `${fetch.group}: ${fault}`)
    }
    yield* fetchRegressions(fetches, commits)
  }
}

/** Whether the fetch found nothing, and a commit that may have been the last one has expired. */
function mayHaveExpired(fetch: Committed, commits: readonly Commit[]): boolean {
  if (fetch.offset !== -1) return false
  const floor = floorOf(fetch, commits)
  return commits.some(
    ({ began, ended, expiresMs = Infinity }) =>
      began < fetch.ended && ended >= floor && expiresMs <= (fetch.endedMs ?? 0),
  )
}

/** A fetch returns nothing older than the last commit that was confirmed before it began. */
function floorOf(fetch: Committed, commits: readonly Commit[]): number {
  let floor = -Infinity
  for (const { outcome, began, ended } of commits) {
    if (outcome === 'ok' && ended < fetch.began) floor = Math.max(floor, began)
  }
  return floor
}

function violationOf(fetch: Committed, commits: readonly Commit[]): string | null {
  const floor = floorOf(fetch, commits)
  if (fetch.offset === -1)
    return floor > -Infinity ? 'nothing is committed after a commit was acknowledged' : null
  const source = latestEnd(fetch.offset, fetch.ended, commits)
  if (source === null) return `${fetch.offset} was never committed`
  return source < floor ? `${fetch.offset} is fetched after it was committed over` : null
}

/** Returns when the last commit ended that may have produced this offset; null when there is none. */
function latestEnd(offset: number, before: number, commits: readonly Commit[]): number | null {
  let latest: number | null = null
  for (const commit of commits) {
    if (commit.offset !== offset || commit.began > before) continue
    const end = commit.outcome === 'ok' ? commit.ended : Infinity
    latest = Math.max(latest ?? -Infinity, end)
  }
  return latest
}

/** A fetch returns what an earlier fetch returned, or something newer. */
function* fetchRegressions(fetches: readonly Committed[], commits: readonly Commit[]): Generator<Anomaly> {
  let newest: { offset: number; began: number } | null = null
  const byEnd = [...fetches].sort((a, b) => a.ended - b.ended)
  let at = 0
  for (const fetch of fetches) {
    for (let done = byEnd[at]; done !== undefined && done.ended < fetch.began; done = byEnd[++at]) {
      const began = earliestBeginning(done.offset, commits)
      if (began !== null && (newest === null || began > newest.began)) newest = { offset: done.offset, began }
    }
    if (newest === null || fetch.offset === newest.offset) continue
    const source = fetch.offset === -1 ? -Infinity : latestEnd(fetch.offset, fetch.ended, commits)
    if (source !== null && source < newest.began) {
      yield anomaly(
        'commit-regress',
        fetch.key,
        `${fetch.group}: ${fetch.offset} is fetched after ${newest.offset}`,
      )
    }
  }
}

function earliestBeginning(offset: number, commits: readonly Commit[]): number | null {
  let earliest: number | null = null
  for (const commit of commits) {
    if (commit.offset === offset) earliest = Math.min(earliest ?? Infinity, commit.began)
  }
  return earliest
}
