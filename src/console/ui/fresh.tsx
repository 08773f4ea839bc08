/** Gives a dialog the current state to decide on, because the page behind it may have been open for hours. */
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { useQuery } from '../api/use-query.ts'
import { BeforeSubmit, Dialog } from './dialog.tsx'
import { Loaded } from './states.tsx'

export interface FreshState<State> {
  readonly load: () => Promise<State>
  /** The part of the state that the user confirms; by default all of it. It should leave out what traffic changes. */
  readonly decisive?: (state: State) => unknown
}

interface FreshProps<State> extends FreshState<State> {
  /** The title until the state has loaded. */
  readonly title: string
  readonly onClose: () => void
  readonly children: (state: State) => ComponentChildren
}

/** @throws Error unless `now` equals what the user has seen */
export function checkUnchanged(seen: unknown, now: unknown): void {
  if (JSON.stringify(seen) !== JSON.stringify(now))
    throw new Error('This has changed meanwhile, so nothing was done. Check the dialog, and confirm again.')
}

/** Loads the state when the dialog opens, and again when it is submitted. A change needs a new confirmation. */
export function Fresh<State extends object>({
  title,
  load,
  decisive = (state) => state,
  onClose,
  children,
}: FreshProps<State>) {
  const first = useQuery(load, [])
  const [reloaded, setReloaded] = useState<State | null>(null)
  const state = reloaded ?? first.value
  if (state === null)
    return (
      <Dialog title={title} onClose={onClose}>
        <div class="dialog-body">
          <Loaded query={first}>{() => null}</Loaded>
        </div>
      </Dialog>
    )
  const recheck = async (): Promise<void> => {
    const now = await load()
    setReloaded(now)
    checkUnchanged(decisive(state), decisive(now))
  }
  return <BeforeSubmit.Provider value={recheck}>{children(state)}</BeforeSubmit.Provider>
}
