/** The layout of a page: its heading, tabs, cards and key numbers. */
import type { ComponentChildren } from 'preact'
import { useEffect, useId } from 'preact/hooks'
import { linkTo, parseAddress } from '../address.ts'
import { visibleText } from '../text/visible.ts'
import { Text } from './text.tsx'

interface PageProps {
  readonly title: string
  /** The title of the section's list, on the page of one of its items. */
  readonly parent?: string
  readonly badges?: ComponentChildren
  readonly actions?: ComponentChildren
  readonly children: ComponentChildren
}

export function Page({ title, parent, badges, actions, children }: PageProps) {
  useEffect(() => {
    document.title = `${visibleText(title, 80)} · lograft`
  }, [title])
  return (
    <>
      <div class="page-head">
        {parent !== undefined && (
          <a class="crumb" href={linkTo(parseAddress(location.hash).section)}>
            {parent}
          </a>
        )}
        <div class="page-title">
          <h1>
            <Text value={title} />
          </h1>
          {badges}
        </div>
        <div class="actions">{actions}</div>
      </div>
      {children}
    </>
  )
}

interface TabsProps<Id extends string> {
  readonly ids: readonly Id[]
  readonly current: Id
  /** For tabs whose title is not their capitalized id. */
  readonly titles?: Partial<Record<Id, string>>
}

/** Tabs are links, so each has an address and the browser's history works. */
export function Tabs<Id extends string>({ ids, current, titles }: TabsProps<Id>) {
  const { section, name } = parseAddress(location.hash)
  return (
    <nav class="tabs" aria-label="Views">
      {ids.map((id, at) => (
        <a
          key={id}
          href={linkTo(section, name, { tab: at === 0 ? null : id })}
          aria-current={id === current ? 'page' : undefined}
        >
          {titles?.[id] ?? id.charAt(0).toUpperCase() + id.slice(1)}
        </a>
      ))}
    </nav>
  )
}

export function Card(props: { title: string; aside?: ComponentChildren; children: ComponentChildren }) {
  const id = useId()
  return (
    <section class="card" aria-labelledby={id}>
      <div class="card-head">
        <h2 id={id}>{props.title}</h2>
        {props.aside !== undefined && <div class="actions">{props.aside}</div>}
      </div>
      {props.children}
    </section>
  )
}

export const Stats = ({ children }: { children: ComponentChildren }) => <dl class="stats">{children}</dl>

export function Stat({ label, children }: { label: string; children: ComponentChildren }) {
  return (
    <div>
      <dt>{label}</dt>
      <dd>{children}</dd>
    </div>
  )
}
