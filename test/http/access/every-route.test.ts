// @slow
/** Calls every route that the router has, so a new route is covered without being listed here. */

import { subscribe } from 'node:diagnostics_channel'
import type { FastifyInstance } from 'fastify'
import t from 'tap'
import { onCluster, onTopic } from '../../../src/protocol/acl.ts'
import { guidOf } from '../../../src/registry/stored-schema.ts'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'
import { basic, send } from '../send.ts'
import { SecuredBrokers } from './secured.ts'

const routes = new Set<string>()
subscribe('fastify.initialization', (message) => {
  ;(message as { fastify: FastifyInstance }).fastify.addHook('onRoute', ({ method, url }) => {
    for (const one of [method].flat()) routes.add(`${one} ${url}`)
  })
})

/** A route that is not named here must respond with 401 without credentials, and with 403 without rights. */
const probes = ['/health/live', '/health/ready']
const withoutCredentials = [...probes, '/', '/console', '/console/*', '/api/session/methods']
/** The topic of these requests keeps no snapshots. */
const otherStatuses: Readonly<Record<string, number>> = {
  '/console': 302,
  '/api/topics/:topic/snapshots/state': 409,
}
const successOf = (route: string): number => otherStatuses[urlOf(route)] ?? 200
const withoutRights: Readonly<Record<string, unknown>> = {
  'GET /api/topics': { items: [], next: null },
  'GET /api/cluster/partitions': { items: [], total: 0 },
  'GET /api/groups': { items: [], next: null },
  'GET /api/queues': { items: [], next: null },
  'GET /api/stats/topics': { items: [], total: 0, unreportedBrokers: [] },
  'GET /api/stats/groups': { items: [], total: 0, unreportedBrokers: [] },
  'GET /subjects': [],
  'GET /schemas': [],
  'GET /schemas/types': ['AVRO', 'JSON', 'PROTOBUF'],
  'GET /contexts': ['.'],
}
const aboutNothing = [
  '/api/session',
  '/api/session/rights',
  '/api/openapi.json',
  '/dek-registry/*',
  '/v1/metadata/version',
  '/v1/metadata/deployment',
]

const schema = JSON.stringify({ type: 'record', name: 'R', fields: [{ name: 'hidden_field', type: 'int' }] })
const guid = guidOf({ schemaType: 'AVRO', schema, targets: [] })
const existing = {
  topic: 'payroll',
  group: 'auditors',
  queue: 'payroll-jobs',
  subject: 'payroll-value',
  version: '1',
  id: '1',
  guid,
}
const absent = {
  topic: 'lottery',
  group: 'gamblers',
  queue: 'lottery-jobs',
  subject: 'lottery-value',
  version: '1',
  id: '9',
  guid: 'none',
}

const acl = {
  principal: 'User:x',
  host: '*',
  permissionType: 'Allow',
  operation: 'Read',
  resourceType: 'Topic',
  resourceName: 'x',
  patternType: 'Literal',
}

function requestOf(route: string, names: Readonly<Record<string, string>>): [string, string, unknown] {
  const [method = '', url = ''] = route.split(' ')
  const path = url
    .replace(/:(\w+)/g, (_, name) => names[name] ?? (name === 'partition' || name === 'offset' ? '0' : 'x'))
    .replace('/dek-registry/*', '/dek-registry/x')
    .replace('*', '')
  const bodies: [RegExp, unknown][] = [
    [/^POST \/api\/(topics|queues)$/, { name: names.topic }],
    [/^POST .*\/records$/, { value: 'forged' }],
    [/^POST .*\/reset-offsets$/, { to: 'end' }],
    [/^POST .*\/resend$/, {}],
    [/^POST .*\/replay$/, { to: names.topic }],
    [/^POST .*\/dismiss$/, { before: 0 }],
    [/^PATCH .*\/configs$/, { 'retention.ms': '1234567' }],
    [/^PATCH .*:topic$/, { partitions: 2 }],
    [/^POST \/api\/users/, { user: 'x', password: 'x' }],
    [/^PUT \/api\/users/, { password: 'x' }],
    [/^POST \/api\/acls/, [acl]],
    [/^PATCH \/api\/quotas/, { entity: { user: 'x' }, quotas: { producer_byte_rate: 1 } }],
    [/^PUT \/config/, { compatibility: 'NONE' }],
    [/^PUT \/mode/, { mode: 'READONLY' }],
    [/^POST .*\/subjects\//, { schema: '"string"' }],
  ]
  const queries: [RegExp, string][] = [
    [/^DELETE \/api\/acls$/, `?${new URLSearchParams(acl)}`],
    [/\/snapshots$/, '?name=x'],
    [/\/snapshots\/state$/, '?key=x'],
  ]
  const query = queries.find(([pattern]) => pattern.test(route))?.[1] ?? ''
  return [method, path + query, bodies.find(([pattern]) => pattern.test(route))?.[1]]
}

const urlOf = (route: string): string => route.split(' ')[1] ?? ''
const isRegistry = (route: string): boolean =>
  /^\/(subjects|schemas|config|mode|compatibility|contexts|v1|dek-registry)/.test(urlOf(route))

const secured = await SecuredBrokers.start(t)
const admin = secured.as('admin')
await admin('POST', '/api/topics', { name: 'payroll' })
await admin('POST', '/api/queues', { name: 'payroll-jobs' })
await admin('POST', '/api/topics/payroll/records', [{ value: 'hidden_value' }, { value: 'hidden_value' }])
await admin('POST', '/api/groups/auditors/reset-offsets', { to: 1, topics: ['payroll'] })
await admin('POST', '/subjects/payroll-value/versions', { schema })
await admin('PUT', '/config/payroll-value', { compatibility: 'FULL' })
await admin('PUT', '/mode/payroll-value', { mode: 'READWRITE' })

async function everything(): Promise<string> {
  const paths = [
    '/api/topics',
    '/api/topics/payroll/configs',
    '/api/topics/payroll/records',
    '/api/users',
    '/api/acls',
    '/api/quotas',
    '/api/groups',
    '/api/groups/auditors',
    '/api/topics/_schemas/records',
  ]
  const texts = await Promise.all(paths.map(async (path) => (await admin('GET', path)).text))
  return texts.join('\n').replace(/"lagSeconds":[\d.]+/, '')
}
const before = await everything()

t.test('the routes are found, and the data that they must protect is there', async (t) => {
  for (const route of ['GET /metrics', 'HEAD /console/*', 'DELETE /mode/:subject'])
    t.ok(routes.has(route), route)
  for (const text of ['hidden_value', 'hidden_field', '"committed":1', 'FULL']) t.match(before, text)
})

t.test('without credentials, or with wrong ones, every route responds with 401', async (t) => {
  for (const credentials of [{}, basic('admin', 'wrong')]) {
    for (const route of routes) {
      const { status, headers, text } = await secured.with(credentials)(...requestOf(route, existing))
      t.notMatch(text, /hidden_|payroll|auditors/, route)
      if (withoutCredentials.includes(urlOf(route))) t.equal(status, successOf(route), route)
      else
        t.match([status, headers['www-authenticate']], whole([401, /^Basic realm=.*, Bearer realm=/]), route)
      if (isRegistry(route) && !route.startsWith('HEAD')) t.match(text, '"error_code":40101', route)
    }
  }
  t.equal(await everything(), before)
})

t.test(
  'without rights, every route responds with 403 or an empty list, whether the resource exists or not',
  async (t) => {
    const mallory = secured.as('mallory')
    for (const route of routes) {
      const { status, text, body } = await mallory(...requestOf(route, existing))
      const other = await mallory(...requestOf(route, absent))
      t.notMatch(text, /hidden_/, route)
      t.notMatch(other.text, /payroll|auditors/, route)
      if ([...withoutCredentials, ...aboutNothing].includes(urlOf(route))) continue
      const renamed = other.text
        .replaceAll('lottery', 'payroll')
        .replaceAll('gamblers', 'auditors')
        .replace('schema 9', 'schema 1')
        .replace('schema none', `schema ${guid}`)
      t.strictSame([other.status, renamed], [status, text], route)
      const empty = withoutRights[route.replace('HEAD', 'GET')]
      t.equal(status, empty === undefined ? 403 : 200, route)
      if (route.startsWith('HEAD')) continue
      if (empty === undefined)
        t.match(body, isRegistry(route) ? { error_code: 40301 } : { code: /_AUTHORIZATION_FAILED$/ }, route)
      else t.strictSame(body, empty, route)
    }
    t.equal(await everything(), before)
    t.match(secured.brokers.eventsOf(1, 'audit.denied')[0], { principal: 'User:mallory', listener: 'HTTP' })
  },
)

t.test('the rights of a session name the routes that refuse it', async (t) => {
  await secured.allow('alice', [onTopic('Read', 'payroll'), onCluster('Describe')])
  const alice = secured.as('alice')
  const path = '/api/session/rights?topic=payroll&group=auditors&queue=payroll-jobs&subject=payroll-value'
  const { denied } = JSON.parse((await alice('GET', path)).text) as { denied: Record<string, string> }
  t.equal(denied['DELETE /api/topics/:topic'], "Delete on topic 'payroll'")
  t.notMatch(JSON.stringify(secured.brokers.eventsOf(1, 'audit.denied')), 'alice', 'asking is not audited')
  // To send a record again, the caller also needs the right to produce to its destination.
  for (const route of [...routes].filter((one) => !/^HEAD|\/(resend|replay)$/.test(one)))
    t.equal((await alice(...requestOf(route, existing))).status === 403, route in denied, route)
  t.strictSame((await admin('GET', path)).body, { hasAuthorizer: true, denied: {} })
  await secured.allow('alice', [onTopic('Create', 'new'), onTopic('Write', 'new')])
  t.notMatch((await alice('GET', '/api/session/rights')).text, /\/api\/topics|\/subjects/)
  for (const subject of [':.:', ':.a b:c', '%00', ':*:'])
    t.ok(
      (await alice('GET', `/api/session/rights?subject=${subject.replace(' ', '+')}`)).status < 500,
      subject,
    )
})

t.test('the same requests are valid for a super user', async (t) => {
  const isRead = (route: string): boolean => /^(GET|HEAD)/.test(route)
  const all = [...routes].filter((route) => urlOf(route) !== '/dek-registry/*')
  for (const route of all.filter(isRead))
    t.equal((await admin(...requestOf(route, existing))).status, successOf(route), route)
  const deletions = all.filter((route) => route.startsWith('DELETE'))
  const changes = all.filter((route) => !isRead(route) && !deletions.includes(route))
  for (const route of [...changes, ...deletions]) {
    const { status, text } = await admin(...requestOf(route, existing))
    t.notMatch(`${status} ${text}`, /^(40[013]|415|5\d\d) |42201/, route)
  }
  t.notMatch((await admin('GET', '/api/topics')).text, 'payroll')
})

t.test('without authentication, every route refuses a foreign Host', async (t) => {
  const { url } = await startHttp(t)
  for (const route of [...routes, 'GET /unknown']) {
    const [method, path, body] = requestOf(route, existing)
    const headers = { host: 'other.test', origin: 'http://other.test' }
    t.equal((await send(url, method, path, { body, headers })).status, 403, route)
  }
})

t.test(
  'with an authorizer and no way to authenticate, only the probes are served, even on loopback',
  async (t) => {
    const { url } = await startHttp(t, {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
    })
    for (const route of routes) {
      const [method, path, body] = requestOf(route, existing)
      t.equal(
        (await send(url, method, path, { body })).status,
        probes.includes(urlOf(route)) ? 200 : 403,
        route,
      )
    }
  },
)
