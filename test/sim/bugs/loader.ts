/** Changes the source of the code under test while Node loads it. */

import { registerHooks } from 'node:module'
import { posix } from 'node:path'
import type { Edit } from './bug.ts'

/** Applies the edits to the modules that this thread loads from now on. */
export function registerEdits(edits: readonly Edit[]): void {
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context)
      const file = edits.find((edit) => url.endsWith(posix.join('/src', edit.file)))?.file
      if (file === undefined) return loaded
      const source =
        typeof loaded.source === 'string' ? loaded.source : new TextDecoder().decode(loaded.source)
      return { ...loaded, source: edited(source, file, edits) }
    },
  })
}

/**
 * Returns the source of `file` with the edits for it.
 * @throws Error when the source does not contain the text of an edit exactly once. Otherwise a bug that is no
 * longer planted would look like a bug that is not caught.
 */
export function edited(source: string, file: string, edits: readonly Edit[]): string {
  return edits
    .filter((edit) => edit.file === file)
    .reduce((text, { find, put }) => {
      if (text.split(find).length !== 2) throw new Error(`there is not exactly one '${find}' in ${file}`)
      return text.replace(find, () => put)
    }, source)
}
