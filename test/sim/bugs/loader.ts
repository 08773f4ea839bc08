/**
 * A loader hook of Node that changes the source of the code under test. Node runs it in a thread of its own.
 */

import { posix } from 'node:path'
import type { Edit } from './bug.ts'

interface Loaded {
  readonly source?: string | ArrayBuffer | Uint8Array
}

let edits: readonly Edit[] = []

export function initialize(given: readonly Edit[]): void {
  edits = given
}

export async function load<C>(
  url: string,
  context: C,
  nextLoad: (url: string, context: C) => Promise<Loaded>,
): Promise<Loaded> {
  const loaded = await nextLoad(url, context)
  const file = edits.find((edit) => url.endsWith(posix.join('/src', edit.file)))?.file
  if (file === undefined) return loaded
  const source = Buffer.from((loaded.source ?? '') as Uint8Array).toString()
  return { ...loaded, source: edited(source, file, edits) }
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
