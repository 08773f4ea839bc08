/** The layout of a page: its heading, tabs, cards and key numbers. */

import type { ComponentChildren } from 'preact'
import { useContext, useEffect, useId } from 'preact/hooks'
import { choiceParameter, linkTo, parseAddress } from '../address.ts'
import { denialOf, type HttpRoute, PageRights } from '../api/rights.ts'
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

interface GuardedLinkProps {
  readonly href: string
  /** The requests of the view. The link is disabled for a user who has a right to none of them. */
  readonly routes: readonly HttpRoute[]
  readonly isCurrent?: boolean
  readonly children: ComponentChildren
}

export function GuardedLink({ href, routes, isCurrent, children }: GuardedLinkProps) {
  const denial = denialOf(useContext(PageRights), ...routes)
  const target =
    denial === undefined ? { href } : ({ role: 'link', 'aria-disabled': true, title: denial } as const)
  return (
    <a {...target} aria-current={isCurrent ? 'page' : undefined}>
      {children}
    </a>
  )
}

/** The requests of those tabs that need a right of their own. */
type TabRoutes<Id extends string> = Partial<Record<Id, readonly HttpRoute[]>>

/** The tab that the address names, or else the first that the user may see. */
export function useTab<Id extends string>(ids: readonly [Id, ...Id[]], routes: TabRoutes<NoInfer<Id>>): Id {
  const rights = useContext(PageRights)
  const first = ids.find((id) => denialOf(rights, ...(routes[id] ?? [])) === undefined)
  return choiceParameter('tab', [first ?? ids[0], ...ids])
}

interface TabsProps<Id extends string> {
  readonly ids: readonly Id[]
  readonly current: Id
  readonly routes?: TabRoutes<NoInfer<Id>>
  /** For tabs whose title is not their capitalized id. */
  readonly titles?: Partial<Record<Id, string>>
}

/** Tabs are links, so each has an address and the browser's history works. */
export function Tabs<Id extends string>({ ids, current, routes, titles }: TabsProps<Id>) {
  const { section, name } = parseAddress(location.hash)
  return (
    <nav class="tabs" aria-label="Views">
      {ids.map((id, at) => (
        <GuardedLink
          key={id}
          href={linkTo(section, name, { tab: at === 0 ? null : id })}
          routes={routes?.[id] ?? []}
          isCurrent={id === current}
        >
          {titles?.[id] ?? id.charAt(0).toUpperCase() + id.slice(1)}
        </GuardedLink>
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
