/** Modal dialogs. The browser's own element traps the focus, closes on Escape, and returns the focus. */

import { type ComponentChildren, createContext } from 'preact'
import { useContext, useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { type HttpRoute, useDenial } from '../api/rights.ts'
import { useAction } from '../api/use-query.ts'
import { Icon, type IconName } from './icon.tsx'
import { ErrorNotice, Notice } from './states.tsx'

interface DialogProps {
  readonly title: string
  /** A drawer fills the right edge of the window. */
  readonly shape?: 'wide' | 'drawer'
  /** Has to unmount the dialog in the same task: after a repeated Escape the browser closes the element in any case. */
  readonly onClose: () => void
  readonly children: ComponentChildren
}

/** @param onDismiss gets Escape and the close button instead of `onClose`, and may leave the dialog open */
export function Dialog({
  title,
  shape,
  onClose,
  onDismiss = onClose,
  children,
}: DialogProps & { onDismiss?: () => void }) {
  const element = useRef<HTMLDialogElement>(null)
  const id = useId()
  useLayoutEffect(() => {
    const dialog = element.current
    dialog?.showModal()
    return () => dialog?.close()
  }, [])
  const cancel = (event: Event): void => {
    event.preventDefault()
    if (event.cancelable) onDismiss()
    else onClose()
  }
  return (
    <dialog
      ref={element}
      class={shape}
      aria-labelledby={id}
      closedby={shape === 'drawer' ? 'any' : undefined}
      onCancel={cancel}
    >
      <div class="dialog-head">
        <h2 id={id}>{title}</h2>
        <button type="button" class="quiet" aria-label="Close" onClick={onDismiss}>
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
  /** A second button, which leaves the dialog open. Its outcome replaces that of the last submission. */
  readonly secondary?: { readonly label: string; readonly run: () => Promise<unknown> }
}

/** What a form awaits before it is submitted. A rejection is shown, and stops the submission. */
export const BeforeSubmit = createContext(async (): Promise<void> => {})

/** Ignores the second click of a double click, which would confirm what the first one has only previewed. */
function ignoreDoubleClick(event: MouseEvent): void {
  if (event.detail > 1) event.preventDefault()
}

export function FormDialog({
  submit,
  isDestructive,
  canSubmit = true,
  onSubmit,
  secondary,
  children,
  ...dialog
}: FormDialogProps) {
  const action = useAction()
  const beforeSubmit = useContext(BeforeSubmit)
  // Only a text area holds enough work to be worth a question.
  const [text, setText] = useState<'untouched' | 'edited' | 'about to be discarded'>('untouched')
  const edit = ({ target }: Event): void => {
    action.clearError()
    if (target instanceof HTMLTextAreaElement || text !== 'untouched') setText('edited')
  }
  const dismiss = (): void => (text === 'edited' ? setText('about to be discarded') : dialog.onClose())
  const send = (event: SubmitEvent): void => {
    event.preventDefault()
    action.run(async () => {
      await beforeSubmit()
      if ((await onSubmit()) !== 'stay open') dialog.onClose()
    })
  }
  return (
    <Dialog {...dialog} onDismiss={dismiss}>
      <form onSubmit={send} onInput={edit}>
        <div class="dialog-body">{children}</div>
        <div class="dialog-foot">
          <ErrorNotice error={action.error} />
          {text === 'about to be discarded' && (
            <Notice tone="warning">Discard what you have typed? Press Escape again, or keep editing.</Notice>
          )}
          <button type="button" onClick={dialog.onClose}>
            {text === 'about to be discarded' ? 'Discard' : 'Cancel'}
          </button>
          {secondary !== undefined && (
            <button
              type="button"
              onClick={(event) => event.currentTarget.form?.reportValidity() && action.run(secondary.run)}
            >
              {secondary.label}
            </button>
          )}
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
