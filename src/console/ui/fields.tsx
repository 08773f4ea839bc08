/** Form controls with their labels. */
import type { ComponentChildren, InputHTMLAttributes } from 'preact'
import { useEffect, useId, useRef, useState } from 'preact/hooks'
import { parameter, replaceParameters } from '../address.ts'
import { Icon } from './icon.tsx'

interface FieldProps<Value> {
  readonly label: string
  readonly value: Value
  readonly onChange: (value: Value) => void
  readonly hint?: ComponentChildren
  /** The label is then only for screen readers. */
  readonly isLabelHidden?: boolean
}

interface Association {
  readonly id: string
  readonly 'aria-describedby': string | undefined
}

function Field(props: {
  label: string
  hint: ComponentChildren
  isLabelHidden?: boolean | undefined
  children: (association: Association) => ComponentChildren
}) {
  const id = useId()
  const hintId = props.hint === undefined ? undefined : `${id}-hint`
  return (
    <div class="field">
      <label for={id} class={props.isLabelHidden ? 'unseen' : undefined}>
        {props.label}
      </label>
      {props.children({ id, 'aria-describedby': hintId })}
      {hintId !== undefined && <small id={hintId}>{props.hint}</small>}
    </div>
  )
}

/** Turns off a phone's corrections, because what is typed here is data. */
const verbatim = { autocomplete: 'off', autocapitalize: 'none', spellcheck: false } as const

type InputOptions = Pick<
  InputHTMLAttributes,
  'placeholder' | 'required' | 'pattern' | 'autofocus' | 'disabled'
>

export function TextField({
  label,
  hint,
  isLabelHidden,
  value,
  onChange,
  ...options
}: FieldProps<string> & InputOptions) {
  return (
    <Field label={label} hint={hint} isLabelHidden={isLabelHidden}>
      {(association) => (
        <input
          {...association}
          {...verbatim}
          {...options}
          value={value}
          onInput={(event) => onChange(event.currentTarget.value)}
        />
      )}
    </Field>
  )
}

/** For a new password, which the browser must not fill in with that of the user who is signed in. */
export function PasswordField({
  label,
  hint,
  value,
  onChange,
  autofocus,
}: FieldProps<string> & Pick<InputOptions, 'autofocus'>) {
  const [isShown, setShown] = useState(false)
  const type = isShown ? {} : ({ type: 'password' } as const)
  return (
    <div>
      <Field label={label} hint={hint}>
        {(association) => (
          <input
            {...association}
            {...verbatim}
            {...type}
            autocomplete="new-password"
            required
            autofocus={autofocus}
            value={value}
            onInput={(event) => onChange(event.currentTarget.value)}
          />
        )}
      </Field>
      <Checkbox label="Show the password" value={isShown} onChange={setShown} />
    </div>
  )
}

type NumberOptions = InputOptions & Pick<InputHTMLAttributes, 'min' | 'max' | 'step'>

export function NumberField({
  label,
  hint,
  isLabelHidden,
  value,
  onChange,
  ...options
}: FieldProps<string> & NumberOptions) {
  return (
    <Field label={label} hint={hint} isLabelHidden={isLabelHidden}>
      {(association) => (
        <input
          type="number"
          max={Number.MAX_SAFE_INTEGER}
          {...association}
          {...options}
          value={value}
          onInput={(event) => onChange(event.currentTarget.value)}
        />
      )}
    </Field>
  )
}

/** The value is a local date and time, which `Date.parse` understands. */
export function TimeField({ label, hint, value, onChange }: FieldProps<string>) {
  return (
    <Field label={label} hint={hint}>
      {(association) => (
        <input
          type="datetime-local"
          step="any"
          required
          {...association}
          value={value}
          onInput={(event) => onChange(event.currentTarget.value)}
        />
      )}
    </Field>
  )
}

/** A field of one line would hide the line break. Shift and Enter still add one. */
function ignoreEnter(event: KeyboardEvent): void {
  if (event.key === 'Enter' && !event.shiftKey && !event.isComposing) event.preventDefault()
}

export function CodeField({
  label,
  hint,
  value,
  onChange,
  rows,
  ...options
}: FieldProps<string> & { rows: number; required?: boolean; placeholder?: string }) {
  return (
    <Field label={label} hint={hint}>
      {(association) => (
        <textarea
          {...association}
          {...verbatim}
          {...options}
          rows={rows}
          onKeyDown={rows === 1 ? ignoreEnter : undefined}
          value={value}
          onInput={(event) => onChange(event.currentTarget.value)}
        />
      )}
    </Field>
  )
}

export type Choices<Value extends string> = readonly (readonly [value: Value, title: string])[]

export function SelectField<Value extends string>(props: FieldProps<Value> & { choices: Choices<Value> }) {
  return (
    <Field label={props.label} hint={props.hint} isLabelHidden={props.isLabelHidden}>
      {(association) => (
        <select
          {...association}
          value={props.value}
          onChange={(event) => props.onChange(event.currentTarget.value as Value)}
        >
          {props.choices.map(([value, title]) => (
            <option key={value} value={value}>
              {title}
            </option>
          ))}
        </select>
      )}
    </Field>
  )
}

export function Checkbox({ label, value, onChange }: FieldProps<boolean>) {
  return (
    <label class="checkbox">
      <input type="checkbox" checked={value} onChange={(event) => onChange(event.currentTarget.checked)} />
      {label}
    </label>
  )
}

/** The search box of a page. The key / focuses it. */
export function SearchBox({ label, value, onChange }: FieldProps<string>) {
  const input = useRef<HTMLInputElement>(null)
  useEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      if (event.key !== '/' || (event.target as Element).closest('input, textarea, select, dialog')) return
      event.preventDefault()
      input.current?.focus()
    }
    addEventListener('keydown', focus)
    return () => removeEventListener('keydown', focus)
  }, [])
  return (
    <div class="search">
      <Icon name="search" />
      <input
        ref={input}
        type="search"
        aria-label={label}
        aria-keyshortcuts="/"
        placeholder={label}
        {...verbatim}
        value={value}
        onInput={(event) => onChange(event.currentTarget.value)}
      />
      {value === '' && <kbd>/</kbd>}
    </div>
  )
}

/** State of a form that starts over when its origin changes, as when the user goes back in the history. */
export function useDraft<T>(origin: T): [T, (draft: T) => void] {
  const key = JSON.stringify(origin)
  const [state, setState] = useState({ key, draft: origin })
  if (state.key !== key) setState({ key, draft: origin })
  return [state.key === key ? state.draft : origin, (draft) => setState({ key, draft })]
}

const typingPauseMs = 150

/** Edits the parameter `filter`. It waits for a pause in typing, because a change may cause a request. */
export function Filter({ label }: { label: string }) {
  const applied = parameter('filter')
  const [typed, setTyped] = useState<string | null>(null)
  useEffect(() => {
    if (typed === null) return undefined
    const timer = setTimeout(() => {
      replaceParameters({ filter: typed, page: null })
      setTyped(null)
    }, typingPauseMs)
    return () => clearTimeout(timer)
  }, [typed])
  return <SearchBox label={label} value={typed ?? applied} onChange={setTyped} />
}

export const currentFilter = (): string => parameter('filter').trim()

export function filtered<Row>(rows: readonly Row[], textOf: (row: Row) => string): Row[] {
  const wanted = currentFilter().toLowerCase()
  return rows.filter((row) => textOf(row).toLowerCase().includes(wanted))
}
