import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import type { HttpRoute } from '../api/rights.ts'
import { DialogButton, FormDialog } from './dialog.tsx'
import { TextField } from './fields.tsx'
import { Fresh, type FreshState } from './fresh.tsx'

interface DeleteProps {
  /** What is deleted: 'topic'. */
  readonly kind: string
  /** For a deletion that destroys records or locks the user out: the user has to type this. */
  readonly typedName?: string | undefined
  /** Shown below the consequences. */
  readonly details?: ComponentChildren
  readonly onDelete: () => Promise<void>
  /** The consequences. */
  readonly children: ComponentChildren
}

interface DeleteButtonProps<State> extends FreshState<State>, Pick<DeleteProps, 'kind'> {
  readonly onDelete: (state: State) => Promise<void>
  readonly route: HttpRoute
  /** In a row of a table, the name tells the buttons apart for screen readers. */
  readonly rowName?: string
  readonly isSmall?: boolean
  readonly typedName?: (state: State) => string | undefined
  /** The consequences. */
  readonly children: (state: State) => ComponentChildren
}

export function DeleteButton<State extends object>(props: DeleteButtonProps<State>) {
  const {
    kind,
    route,
    rowName,
    isSmall = rowName !== undefined,
    typedName,
    onDelete,
    children,
    ...fresh
  } = props
  const title = `Delete ${kind}`
  const look =
    rowName === undefined
      ? ({ label: title, icon: 'trash' } as const)
      : { label: 'Delete', description: `${title}: ${rowName}` }
  return (
    <DialogButton {...look} route={route} class={isSmall ? 'destructive small' : 'destructive'}>
      {(close) => (
        <Fresh {...fresh} title={title} onClose={close}>
          {(state) => (
            <DeleteDialog
              kind={kind}
              typedName={typedName?.(state)}
              onDelete={() => onDelete(state)}
              onClose={close}
            >
              {children(state)}
            </DeleteDialog>
          )}
        </Fresh>
      )}
    </DialogButton>
  )
}

export function DeleteDialog({
  verb = 'Delete',
  kind,
  typedName,
  details,
  onDelete,
  onClose,
  children,
}: DeleteProps & { verb?: string; onClose: () => void }) {
  const [typed, setTyped] = useState('')
  return (
    <FormDialog
      title={`${verb} this ${kind}?`}
      submit={verb}
      isDestructive
      canSubmit={typedName === undefined || typed.trim() === typedName}
      onSubmit={onDelete}
      onClose={onClose}
    >
      <p>{children}</p>
      {details}
      {typedName !== undefined && (
        <TextField label="Type its name to confirm" autofocus value={typed} onChange={setTyped} />
      )}
    </FormDialog>
  )
}
