/** What the user may do. The broker decides every request anyway, so whatever is unknown counts as allowed. */
import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import type { HttpRoute } from '../../http/routes/all.ts'
import type { Address } from '../address.ts'
import { visibleText } from '../text/visible.ts'
import { call, type ResponseFrom, useRoute } from './call.ts'
import { useQuery } from './use-query.ts'

export type { HttpRoute }

const rightsRoute = 'GET /api/session/rights'
const polled = { pollMs: 30_000, keepsValue: true }

type Rights = ResponseFrom<typeof rightsRoute>

/** The rights on the cluster, and on the topic, group or subject of the page. */
export const PageRights = createContext<Rights | null>(null)

const resourcesOfSection = new Map([
  ['topics', ['topic']],
  ['groups', ['group']],
  ['queues', ['group', 'queue']],
  ['schemas', ['subject']],
])

export function useRightsAt({ section, name }: Address) {
  const resources = resourcesOfSection.get(section) ?? []
  return useRoute(
    rightsRoute,
    { query: name === null ? {} : Object.fromEntries(resources.map((resource) => [resource, name])) },
    polled,
  )
}

/** Returns a sentence that names the missing right, unless one of the routes is allowed. */
export function denialOf(rights: Rights | null, ...routes: readonly HttpRoute[]): string | undefined {
  const needed = routes.map((route) => rights?.denied[route])
  return needed[0] === undefined || needed.includes(undefined)
    ? undefined
    : `This needs ${visibleText(needed[0])}.`
}

export const useDenial = (route: HttpRoute): string | undefined => denialOf(useContext(PageRights), route)

/** Whether lists may leave out what the user has no right to see. */
export const useHasAuthorizer = (): boolean => useContext(PageRights)?.hasAuthorizer === true

/** Returns, for each of these topics, why the user may not send records to it. */
export function useWriteDenials(topics: readonly string[]): ReadonlyMap<string, string | undefined> {
  const asked = useHasAuthorizer() ? [...new Set(topics)].sort() : []
  const ask = async (topic: string, signal: AbortSignal) =>
    [
      topic,
      denialOf(await call(rightsRoute, { query: { topic } }, signal), 'POST /api/topics/:topic/records'),
    ] as const
  return new Map(
    useQuery((signal) => Promise.all(asked.map((topic) => ask(topic, signal))), asked, polled).value,
  )
}
