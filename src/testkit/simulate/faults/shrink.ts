/**
 * Finds a small set of faults with which a seed still fails in the same way. Every candidate is run, so the result is
 * certain to fail. It need not be the smallest: removing a fault changes the timing that another may depend on.
 * @source Zeller and Hildebrandt, Simplifying and Isolating Failure-Inducing Input (delta debugging)
 */
import type { CrashTarget, InjectedFault } from './injector.ts'
import type { ScheduledFault } from './scheduled-fault.ts'

type Faults = readonly ScheduledFault[]

export interface Attempt {
  /** Equal for runs that fail in the same way; null for one that passes. */
  readonly signature: string | null
  readonly injected: readonly InjectedFault[]
  readonly crashTargets: readonly CrashTarget[]
  readonly elapsedMs: number
}

export interface Shrunk<Run> {
  readonly faults: Faults
  readonly run: Run
  /** The run with all faults of the original. */
  readonly repeated: Run
}

/** The effort is bounded in runs and in virtual time, so that the result does not depend on the machine. */
const runsMax = 100
const virtualMsMax = 3_600_000

const firedIn = ({ injected }: Attempt): Faults =>
  injected.filter(({ fired }) => fired > 0).map(({ fault }) => fault)

/** Returns null when the same faults do not repeat the failure. */
export async function shrink<Run extends Attempt>(
  original: Run,
  replay: (faults: Faults) => Promise<Run>,
): Promise<Shrunk<Run> | null> {
  const all = original.injected.map(({ fault }) => fault)
  const repeated = await replay(all)
  if (repeated.signature !== original.signature) return null
  let best = { faults: all as Faults, run: repeated }
  const tried = new Set([JSON.stringify(all)])
  let spentMs = 0
  let targetsWithoutFaults: readonly CrashTarget[] = []

  async function accept(faults: Faults): Promise<boolean> {
    const key = JSON.stringify(faults)
    if (tried.has(key) || tried.size >= runsMax || spentMs >= virtualMsMax) return false
    tried.add(key)
    const run = await replay(faults)
    spentMs += run.elapsedMs
    if (faults.length === 0) targetsWithoutFaults = run.crashTargets
    if (run.signature !== original.signature) return false
    best = { faults, run }
    // Faults that have not fired are rarely needed.
    await accept(firedIn(run))
    return true
  }

  async function acceptFirst(candidates: readonly Faults[]): Promise<void> {
    for (const faults of candidates) if (faults.length < best.faults.length && (await accept(faults))) return
  }

  // Most bugs need one kind of fault, or none.
  const fired = firedIn(original)
  const byKind = [...new Set(fired.map(({ kind }) => kind))].map((kind) =>
    fired.filter((fault) => fault.kind === kind),
  )
  await acceptFirst([[], ...byKind.sort((a, b) => a.length - b.length), fired])

  // Removes ever smaller chunks, until no single fault can be removed.
  for (let size = Math.ceil(best.faults.length / 2); size >= 1;) {
    const before = best.faults.length
    for (let at = 0; at < best.faults.length;) {
      if (!(await accept(best.faults.filter((_, index) => index < at || index >= at + size)))) at += size
    }
    if (size > 1 || best.faults.length === before) size = size === 1 ? 0 : Math.ceil(size / 2)
  }

  // A crash that has hit a narrow window by chance needs the other faults only for their timing.
  await acceptFirst(crashesAtRequests(best.faults, targetsWithoutFaults))

  // A fault may suffice alone although the way to it leads through sets that pass.
  await acceptFirst(fired.map((fault) => [fault]))

  // Some faults only delay the application until a later one hits it.
  for (let before = Infinity; best.faults.length < before;) {
    before = best.faults.length
    await acceptFirst(best.faults.flatMap((_, index) => withoutDelay(best.faults, index)))
  }
  return { ...best, repeated }
}

/**
 * The last crash alone, next to the requests of the run without faults, in which another instance may do the work. Of
 * each kind, two in a row are tried, because an explicit commit may alternate with an automatic one. They are taken
 * from half the time of the crash on, as the application is faster without the other faults.
 */
function crashesAtRequests(faults: Faults, targets: readonly CrashTarget[]): Faults[] {
  const crash = faults.findLast((fault) => fault.kind === 'crash')
  if (crash === undefined) return []
  const { before: _, after: __, ...plain } = crash
  const chosen = [...Map.groupBy(targets, ({ instance, point }) => `${point} ${instance}`).values()].flatMap(
    (ofKind) => {
      const late = ofKind.filter(({ atMs }) => atMs >= crash.atMs / 2)
      return late.length >= 2 ? late.slice(0, 2) : ofKind.slice(-2)
    },
  )
  return chosen.flatMap(({ instance, point, atMs }) => {
    const armed = { ...plain, instance, atMs: Math.max(0, Math.floor(atMs) - 1) }
    return [[{ ...armed, before: point }], [{ ...armed, after: point }]]
  })
}

/** Removes a fault, and brings the later ones forward: by its duration, or so that the next takes its place. */
function withoutDelay(faults: Faults, index: number): Faults[] {
  const [removed, next] = faults.slice(index)
  if (removed === undefined || next === undefined) return []
  const gapMs = next.atMs - removed.atMs
  return [Math.min(removed.forMs ?? gapMs, gapMs), gapMs].map((ms) => [
    ...faults.slice(0, index),
    ...faults.slice(index + 1).map((fault) => ({ ...fault, atMs: fault.atMs - ms })),
  ])
}
