/** Sees the manifests of all replicas and every write to the store, and checks that no record is left without a copy. */
import type { Log } from '../../../src/log/log.ts'
import { type ManifestState, type RemoteRange, uploadedEnd } from '../../../src/log/state/manifest.ts'
import { parseObjectKey } from '../../../src/log/state/object-key.ts'
import type { QuorumState } from '../invariants.ts'
import type { Recorder } from '../recorder.ts'

/** The newest that any replica of a partition has committed. */
interface Committed {
  /** It is replaced when an operator gives up what the quorum has promised. */
  readonly quorum: QuorumState
  manifest: ManifestState
  /** The objects of records, also those that an index object lists by now. */
  readonly records: Map<string, RemoteRange>
}

export class ManifestChecker {
  /** The content of the store. */
  readonly objects = new Map<string, Buffer>()
  readonly deletedTopics = new Set<string>()
  readonly #recorder: Recorder
  readonly #committed = new Map<string, Committed>()
  readonly #usedKeys = new Set<string>()
  readonly #proposedStarts = new Map<string, number>()

  constructor(recorder: Recorder) {
    this.#recorder = recorder
  }

  /** Returns the violations of one replica after its turn. */
  *check(quorum: QuorumState, log: Log): Generator<string> {
    const { manifest, start } = log
    if (manifest.revision === 0) return
    if (start > Math.max(uploadedEnd(manifest), this.#noteProposedStart(quorum.name, log)))
      yield `tier-gap: the local log starts at ${start}, and the uploaded records end at ${uploadedEnd(manifest)}`
    const known = this.#committed.get(quorum.name)
    const committed = known?.quorum === quorum ? known : { quorum, manifest, records: new Map() }
    if (committed === known && !isNewer(manifest, known.manifest)) return
    if (manifest.start < committed.manifest.start)
      yield `tier-start: the log start goes back from ${committed.manifest.start} to ${manifest.start}`
    committed.manifest = manifest
    this.#committed.set(quorum.name, committed)
    for (const [key, { endOffset }] of committed.records)
      if (endOffset <= manifest.start || endOffset > uploadedEnd(manifest)) committed.records.delete(key)
    for (const [at, range] of manifest.entries.entries()) {
      if (range.kind === 'records') committed.records.set(range.key, range)
      if (range.baseOffset !== (manifest.entries[at - 1]?.endOffset ?? range.baseOffset))
        yield `tier-overlap: ${range.key} does not continue the entry before it`
      // A replica that replays its log after a recovery passes manifests whose objects are long gone.
      if (!this.#usedKeys.has(range.key)) yield `tier-missing: ${range.key} is committed and was never stored`
    }
  }

  /**
   * Returns the highest log start offset that any leader has proposed. A replica with a full disk may delete the
   * records below that offset before the proposal is committed.
   */
  #noteProposedStart(quorum: string, log: Log): number {
    let start = this.#proposedStarts.get(quorum) ?? 0
    for (const { controlEntry } of log.controlEntriesBetween(log.base.position, log.endPosition))
      if (controlEntry.kind === 'logStart') start = Math.max(start, controlEntry.offset)
    this.#proposedStarts.set(quorum, start)
    return start
  }

  /** Called before an object is stored, or removed (`content` is null). */
  written(nodeId: number, key: string, content: Buffer | null): void {
    const recorder = this.#recorder
    recorder.trace(`n${nodeId} ${content === null ? 'removes' : 'stores'} ${key}`)
    recorder.count(`store: ${key.slice(key.lastIndexOf('.'))} ${content === null ? 'removed' : 'stored'}`)
    const name = parseObjectKey(key)
    if (name === null) return
    if (content !== null) {
      if (this.#usedKeys.has(key)) recorder.violate(`tier-key: n${nodeId} stores ${key} a second time`)
      this.#usedKeys.add(key)
      return
    }
    const committed = this.#committed.get(`${name.topicId}-${name.index}`)
    if (committed === undefined || this.deletedTopics.has(name.topicId)) return
    if (committed.records.has(key) || committed.manifest.entries.some((range) => range.key === key))
      recorder.violate(`tier-removal: n${nodeId} removes ${key}, which the committed manifest needs`)
  }
}

const isNewer = (a: ManifestState, b: ManifestState): boolean =>
  a.revision > b.revision || (a.revision === b.revision && a.start > b.start)
