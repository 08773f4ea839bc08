/**
 * The routes of the HTTP API, as data. Validation, serialization, the OpenAPI document, and the types of
 * handlers and of the console all come from these declarations. This directory imports only TypeBox, so
 * that code for the browser can use its types.
 */
import type { Static, TObject, TSchema } from 'typebox'

export interface RouteDeclaration {
  /** The operationId, after which generated clients name their method. It never changes. */
  readonly id: string
  readonly summary: string
  readonly description?: string
  readonly params?: TObject
  /** The query parameters. If absent, every query parameter is rejected. */
  readonly query?: TObject
  readonly headers?: TObject
  /** The schema of the body. If absent, a body is rejected. */
  readonly body?: TSchema
  /** For another product's API: what is not declared is ignored instead of rejected (tolerance.ts). */
  readonly isTolerant?: boolean
  /** The handler gets the bytes of the body, and validates them itself. */
  readonly isBodyRaw?: boolean
  /** A lower limit than the port's 16 MiB, for a body that is parsed on the event loop and could stall the broker. */
  readonly bodyBytesMax?: number
  /** The JSON responses by status; null for one without such a body. */
  readonly responses: { readonly [status: number]: TSchema | null }
  /** The statuses of errors, apart from those that openapi.ts adds to every route. */
  readonly errors?: readonly number[]
  /** The body of errors, where it is not a problem document. */
  readonly errorBody?: TSchema
  /** Media types of the request besides application/json. */
  readonly alsoAccepts?: { readonly [mediaType: string]: TSchema }
  /** Media types of the 200 response besides application/json. */
  readonly alsoProduces?: { readonly [mediaType: string]: TSchema }
}

type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'

export interface DeclaredRoute extends RouteDeclaration {
  readonly method: Method
  /** Parameters are written as `:name`. */
  readonly path: string
  readonly tag: string
}

type Declarations = { readonly [route: `${Method} /${string}`]: RouteDeclaration }

/** Declares the routes of one subject, each under its method and path: 'GET /api/topics/:topic'. */
export function routes<Table extends Declarations>(
  tag: string,
  table: Table,
): { readonly [Key in keyof Table]: Table[Key] & Pick<DeclaredRoute, 'method' | 'path' | 'tag'> } {
  const entries = Object.entries(table).map(([route, declaration]) => {
    const [method, path] = route.split(' ')
    return [route, { ...(declaration as RouteDeclaration), method, path, tag }]
  })
  return Object.fromEntries(entries)
}

/** The type of one part of a request, after defaults have been filled in. */
export type RequestPart<Declared, Part extends 'params' | 'query' | 'headers' | 'body'> = Declared extends {
  readonly [Key in Part]: infer Schema extends TSchema
}
  ? Static<Schema>
  : unknown

type BodyOf<Schema> = Schema extends TSchema ? Static<Schema> : null

/** The type of the body of any declared response. */
export type ResponseBody<Declared extends RouteDeclaration> = BodyOf<
  Declared['responses'][keyof Declared['responses']]
>
