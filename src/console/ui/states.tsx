/** What a part of a page shows while it loads, when it is empty, and when it has failed. */

import type { ComponentChildren } from 'preact'
import type { ApiError } from '../api/request.ts'
import { useHasAuthorizer } from '../api/rights.ts'
import type { Query } from '../api/use-query.ts'
import { asSentence } from '../text/format.ts'
import { Icon, type IconName } from './icon.tsx'
import { Text } from './text.tsx'

export type Tone = 'good' | 'info' | 'warning' | 'bad'

export function Badge({ tone, children }: { tone?: Tone | undefined; children: ComponentChildren }) {
  return <span class={`badge ${tone ?? ''}`}>{children}</span>
}

export function Notice({ tone, children }: { tone: Tone; children: ComponentChildren }) {
  return (
    <div class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      <Icon name={tone} />
      <div>{children}</div>
    </div>
  )
}

/** A message of the broker, which may quote what a user wrote. */
export const Message = ({ text }: { text: string }) => <Text value={asSentence(text)} lengthMax={2000} />

export function ErrorNotice({ error }: { error: ApiError | null }) {
  if (error === null) return null
  return (
    <Notice tone="bad">
      <Message text={error.message} />
    </Notice>
  )
}

export function Empty(props: { title: string; icon?: IconName; children?: ComponentChildren }) {
  return (
    <div class="empty">
      <Icon name={props.icon ?? 'empty'} />
      <strong>{props.title}</strong>
      {props.children}
    </div>
  )
}

/** An empty list of what ACLs can hide. The broker does not tell whether any are hidden. */
export function NoneListed({
  what,
  ...props
}: {
  what: string
  icon?: IconName
  children?: ComponentChildren
}) {
  if (!useHasAuthorizer()) return <Empty title={`No ${what} yet`} {...props} />
  return (
    <Empty title={`No ${what} that you may see`} icon="lock">
      Only those that you have the right to describe appear here.
    </Empty>
  )
}

export function Skeleton() {
  return (
    <div class="skeleton" role="status" aria-label="Loading">
      <span />
      <span />
      <span />
      <span />
    </div>
  )
}

const failures: Readonly<Record<number, readonly [string, IconName]>> = {
  403: ['You do not have access', 'lock'],
  404: ['Not found', 'search'],
}

function Failure({ error, onRetry }: { error: ApiError; onRetry: () => void }) {
  const [title, icon] = failures[error.status] ?? ['This could not be loaded', 'warning']
  return (
    <div class="failure" role="alert">
      <Empty title={title} icon={icon}>
        <p>
          <Message text={error.message} />
        </p>
        <button type="button" onClick={onRetry}>
          Try again
        </button>
      </Empty>
    </div>
  )
}

/** Shows the value of a query, and keeps showing it under a warning while it cannot be refreshed. */
export function Loaded<T>({
  query,
  children,
}: {
  query: Query<T>
  children: (value: T) => ComponentChildren
}) {
  const { value, error } = query
  if (value === null) return error === null ? <Skeleton /> : <Failure error={error} onRetry={query.reload} />
  return (
    <div class="loaded" aria-busy={query.isLoading}>
      {error !== null && (
        <Notice tone="warning">
          <Message text={error.message} /> What you see may be out of date.
        </Notice>
      )}
      {children(value)}
    </div>
  )
}

export function Unreported({ brokers }: { brokers: readonly number[] }) {
  if (brokers.length === 0) return null
  return (
    <Notice tone="warning">
      These numbers are incomplete. No statistics have arrived from broker {brokers.join(', ')}.
    </Notice>
  )
}
