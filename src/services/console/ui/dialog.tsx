/** Modal dialogs. The browser's own element traps the focus, closes on Escape, and returns the focus. */

import type { ComponentChildren } from 'preact'
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { type HttpRoute, useDenial } from '../api/rights.ts'
import { useAction } from '../api/use-query.ts'
import { Icon, type IconName } from './icon.tsx'
import { ErrorNotice } from './states.tsx'

interface DialogProps {
  readonly title: string
  /** A drawer fills the right edge of the window. */
  readonly shape?: 'wide' | 'drawer'
  /** Has to unmount the dialog in the same task: after Escape the browser closes the element in any case. */
  readonly onClose: () => void
  readonly children: ComponentChildren
}

export function Dialog({ title, shape, onClose, children }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null)
  const id = useId()
  useLayoutEffect(() => {
    const dialog = element.current
    dialog?.showModal()
    return () => dialog?.close()
  }, [])
  return (
    <dialog
      ref={element}
      class={shape}
      aria-labelledby={id}
      closedby={shape === 'drawer' ? 'any' : undefined}
      onCancel={onClose}
    >
      <div class="dialog-head">
        <h2 id={id}>{title}</h2>
        <button type="button" class="quiet" aria-label="Close" onClick={onClose}>
          <Icon name="close" />
        </button>
      </div>
      {children}
    </dialog>
  )
}

interface FormDialogProps extends DialogProps {
  readonly submit: string
  readonly isDestructive?: boolean
  readonly canSubmit?: boolean
  /** The dialog closes when this resolves, unless to 'stay open'. It shows the error when this rejects. */
  readonly onSubmit: () => Promise<unknown>
  /** More buttons. */
  readonly actions?: ComponentChildren
}

/** Ignores the second click of a double click, which would confirm what the first one has only previewed. */
function ignoreDoubleClick(event: MouseEvent): void {
  if (event.detail > 1) event.preventDefault()
}

export function FormDialog({
  submit,
  isDestructive,
  canSubmit = true,
  onSubmit,
  actions,
  children,
  ...dialog
}: FormDialogProps) {
  const action = useAction()
  const send = (event: SubmitEvent): void => {
    event.preventDefault()
    action.run(async () => {
      if ((await onSubmit()) !== 'stay open') dialog.onClose()
    })
  }
  return (
    <Dialog {...dialog}>
      <form onSubmit={send}>
        <div class="dialog-body">{children}</div>
        <div class="dialog-foot">
          <ErrorNotice error={action.error} />
          <button type="button" onClick={dialog.onClose}>
            Cancel
          </button>
          {actions}
          <button
            type="submit"
            class={isDestructive ? 'danger' : 'primary'}
            disabled={!canSubmit}
            aria-busy={action.isBusy}
            onClick={ignoreDoubleClick}
          >
            {submit}
          </button>
        </div>
      </form>
    </Dialog>
  )
}

interface DialogButtonProps {
  readonly label: string
  /** For screen readers, where several buttons have the same label. */
  readonly description?: string
  readonly icon?: IconName
  readonly class?: string
  readonly disabled?: boolean
  /** The request that the dialog sends. The button is disabled for a user who has no right to it. */
  readonly route: HttpRoute
  readonly children: (close: () => void) => ComponentChildren
}

/** A button that opens a dialog, which starts with fresh state each time. */
export function DialogButton({
  label,
  description,
  icon,
  route,
  disabled,
  children,
  ...button
}: DialogButtonProps) {
  const denial = useDenial(route)
  const [opening, setOpening] = useState<symbol | null>(null)
  // The request of a dismissed form may complete after the button has opened the next one.
  const close = (): void => setOpening((current) => (current === opening ? null : current))
  return (
    <>
      <button
        type="button"
        aria-haspopup="dialog"
        aria-label={description}
        {...button}
        disabled={disabled || denial !== undefined}
        title={denial}
        onClick={() => setOpening(Symbol())}
      >
        {icon !== undefined && <Icon name={icon} />}
        {label}
      </button>
      {opening !== null && children(close)}
    </>
  )
}
