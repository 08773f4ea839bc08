/** /api/session: who the caller is, and signing in and out of the console. */
import { Type } from 'typebox'
import { routes } from './route.ts'
import { nullableInteger, strict } from './schemas.ts'

const Methods = Type.Object({
  methods: Type.Array(Type.String(), { description: "of 'password', 'token' and 'certificate'" }),
})
const Identity = Type.Object({
  principal: Type.String(),
  method: Type.String({ description: "'password', 'token', 'certificate' or 'anonymous'" }),
  expiresAtMs: nullableInteger({ description: 'milliseconds since 1970; null: never' }),
})
const NewSession = Type.Object({
  token: Type.String({ description: 'a Bearer token that only this broker accepts' }),
  expiresAtMs: Type.Integer(),
})
const Rights = Type.Object({
  hasAuthorizer: Type.Boolean({ description: 'whether ACLs apply, so that lists may leave resources out' }),
  denied: Type.Record(Type.String(), Type.String(), {
    description:
      "the missing right for each route, such as 'DELETE /api/topics/:topic'. A request may need more for what its body names",
  }),
})
const resource = (kind: string) =>
  Type.Optional(Type.String({ minLength: 1, description: `also check the routes of this ${kind}` }))

export const sessionApi = routes('session', {
  'GET /api/session/methods': {
    id: 'listAuthenticationMethods',
    summary: 'List the ways to authenticate',
    responses: { 200: Methods },
  },
  'GET /api/session': {
    id: 'getSession',
    summary: 'Get the principal that the request acts as',
    responses: { 200: Identity },
  },
  'GET /api/session/rights': {
    id: 'getRights',
    summary: 'List the routes that the caller has no right to use',
    query: strict({
      topic: resource('topic'),
      group: resource('group'),
      queue: resource('queue'),
      subject: resource('subject'),
    }),
    responses: { 200: Rights },
  },
  'POST /api/session': {
    id: 'createSession',
    summary: 'Exchange Basic credentials for a token',
    responses: { 201: NewSession },
  },
  'DELETE /api/session': {
    id: 'deleteSession',
    summary: 'Revoke the token of the request',
    responses: { 204: null },
  },
})
