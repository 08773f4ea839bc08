/** The types that a client of the HTTP API derives from its routes. */
import type { clusterApi } from './cluster.ts'
import type { groupApi } from './groups.ts'
import type { queueApi } from './queues.ts'
import type { recordApi } from './records.ts'
import type { schemaApi, subjectApi } from './registry.ts'
import type { registrySettingApi } from './registry-settings.ts'
import type { retentionApi } from './retention.ts'
import type { RequestPart, ResponseBody } from './route.ts'
import type { securityApi } from './security.ts'
import type { sessionApi } from './session.ts'
import type { statsApi } from './stats.ts'
import type { topicApi } from './topics.ts'

type All = typeof clusterApi &
  typeof recordApi &
  typeof groupApi &
  typeof queueApi &
  typeof registrySettingApi &
  typeof schemaApi &
  typeof subjectApi &
  typeof retentionApi &
  typeof securityApi &
  typeof sessionApi &
  typeof statsApi &
  typeof topicApi

/** A method and a path: 'GET /api/topics/:topic'. */
export type HttpRoute = keyof All

type Part<R extends HttpRoute, Name extends 'params' | 'body'> = Name extends keyof All[R]
  ? { readonly [Key in Name]: RequestPart<All[R], Name> }
  : { readonly [Key in Name]?: never }

/** What a client sends. It may leave out query parameters. */
export type RequestTo<R extends HttpRoute> = Part<R, 'params'> &
  Part<R, 'body'> & {
    readonly query?: 'query' extends keyof All[R] ? Partial<RequestPart<All[R], 'query'>> : never
  }

/** The JSON of a successful response; null when it has no body. */
export type ResponseFrom<R extends HttpRoute> = ResponseBody<All[R]>
