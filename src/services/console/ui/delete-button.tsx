import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import type { HttpRoute } from '../api/rights.ts'
import { DialogButton, FormDialog } from './dialog.tsx'
import { TextField } from './fields.tsx'

interface DeleteProps {
  /** What is deleted: 'topic'. */
  readonly kind: string
  /** For a deletion that destroys records: the user has to type this. */
  readonly typedName?: string
  readonly onDelete: () => Promise<void>
  /** The consequences. */
  readonly children: ComponentChildren
}

export function DeleteButton({
  route,
  isSmall,
  ...props
}: DeleteProps & { route: HttpRoute; isSmall?: boolean }) {
  return (
    <DialogButton
      label={`Delete ${props.kind}`}
      route={route}
      icon="trash"
      class={isSmall ? 'destructive small' : 'destructive'}
    >
      {(close) => <DeleteDialog {...props} onClose={close} />}
    </DialogButton>
  )
}

/** For a row of a table, whose `name` tells the buttons apart for screen readers. */
export function DeleteRowButton({ route, name, ...props }: DeleteProps & { route: HttpRoute; name: string }) {
  return (
    <DialogButton
      label="Delete"
      route={route}
      description={`Delete ${props.kind}: ${name}`}
      class="destructive small"
    >
      {(close) => <DeleteDialog {...props} onClose={close} />}
    </DialogButton>
  )
}

export function DeleteDialog({
  verb = 'Delete',
  kind,
  typedName,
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
      {typedName !== undefined && (
        <TextField label="Type its name to confirm" autofocus value={typed} onChange={setTyped} />
      )}
    </FormDialog>
  )
}
