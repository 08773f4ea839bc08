/** Bugs that the composed scenario must find. Nothing here may import the product, which is loaded after the edits. */
import { type Bug, edit } from '../../sim/bugs/bug.ts'

export const huntSteps = 30

export const composedBugs: readonly Bug[] = [
  {
    name: 'a restored topic lacks markers and shares producer ids, and its backup drops the outcomes',
    caughtBy: /^wrong records/,
    seed: 0,
    edits: [
      edit('remote/restored-transactions', '(marker) => marker ?? []', '() => []'),
      edit('remote/restored-transactions', 'origin === topicId', 'true'),
      edit('tools/backup/create/unmarked-transactions', 'return unmarked', 'return [];'),
    ],
  },
  {
    name: 'a recovered log hides the longer history from topic restore',
    caughtBy: /^unreachable history/,
    seed: 4,
    edits: [
      edit(
        'remote/upload/own-history',
        'const superseded = this.#own.filter(',
        'const superseded = [...this.#own, ...this.#others].filter(',
      ),
    ],
  },
  {
    name: 'an index object is deleted before the objects that it lists',
    caughtBy: /^lost records/,
    seed: 0,
    edits: [edit('remote/upload/object-sweep', 'baseOffset > headOf(manifest)', 'true')],
  },
  {
    name: "a copy of a data directory takes the original's uploads for garbage",
    caughtBy: /^lost records/,
    seed: 0,
    edits: [
      edit(
        'remote/upload/own-history',
        "'baseOffset'>): boolean {",
        "'baseOffset'>): boolean { return true;",
      ),
    ],
  },
]
