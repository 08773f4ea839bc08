/** /config, /mode and /contexts. These routes do not follow aliases: they act on the alias itself. */
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { readVersion } from '../../io/package-files.ts'
import { onCluster } from '../../protocol/acl.ts'
import { checkRuleSet, parseRuleSet } from '../../registry/contract.ts'
import { deleteContext } from '../../registry/deletion.ts'
import { RegistryError } from '../../registry/errors.ts'
import type { RecordValue, RegistryDecision } from '../../registry/records.ts'
import type { RegistryView } from '../../registry/schema-request.ts'
import { parseLevel, parseMode } from '../../registry/setting-values.ts'
import {
  changeConfig,
  changeMode,
  deleteConfig,
  deleteMode,
  readConfig,
  readMode,
} from '../../registry/settings.ts'
import { contextOf, defaultContext, parseContext } from '../../registry/subject-names.ts'
import { callerOf } from '../access/caller.ts'
import { needsCluster } from '../access/route-access.ts'
import { registrySettingApi as api } from '../routes/registry-settings.ts'
import { type RouteRequest, serve } from '../serve.ts'
import { RegistryCall, type RegistryContext } from './registry-call.ts'
import { paged } from './schema-json.ts'
import { needsSubject } from './subject-access.ts'

export function settingRoutes(app: FastifyInstance, context: RegistryContext): void {
  const read = <Result>(request: FastifyRequest, query: (view: RegistryView, subject: string) => Result) => {
    const call = new RegistryCall(context, request)
    return call.read((view) => query(view, call.named(view.state)))
  }
  const write = <Reply>(
    request: FastifyRequest,
    decide: (view: RegistryView, subject: string) => RegistryDecision<Reply>,
  ) => {
    const call = new RegistryCall(context, request)
    return call.write((view) => decide(view, call.named(view.state)))
  }

  for (const [scope, needs] of [
    ['', needsCluster],
    ['/:subject', needsSubject],
  ] as const) {
    serve(app, api[`GET /config${scope}`], needs('DescribeConfigs'), (request) =>
      read(request, ({ state }, subject) => readConfig(state, subject, request.query.defaultToGlobal)),
    )
    serve(app, api[`PUT /config${scope}`], needs('AlterConfigs'), async (request) => {
      const change = configChangeOf(request.body)
      // Setting an alias needs a permission on its target, because validation on produce reveals which ids the target
      // has.
      const { alias } = request.body
      if (alias) callerOf(request).require(needsSubject('Describe')({ subject: alias }))
      const { compatibilityLevel, ...others } = await write(request, ({ state }, subject) =>
        changeConfig(state, subject, change),
      )
      return { ...(compatibilityLevel && { compatibility: compatibilityLevel }), ...others }
    })
    serve(app, api[`DELETE /config${scope}`], needs('AlterConfigs'), (request) =>
      write(request, ({ state }, subject) => deleteConfig(state, subject)),
    )
    serve(app, api[`GET /mode${scope}`], needs('DescribeConfigs'), async (request) => ({
      mode: await read(request, ({ state }, subject) =>
        readMode(state, subject, request.query.defaultToGlobal),
      ),
    }))
    serve(app, api[`PUT /mode${scope}`], needs('AlterConfigs'), async (request) => {
      const { mode } = request.body
      const change = { mode: mode === null ? null : parseMode(mode), force: request.query.force }
      // An import needs a permission on the cluster, because it chooses ids, which all subjects share.
      if (change.mode === 'IMPORT') callerOf(request).require(onCluster('AlterConfigs'))
      return {
        mode: await write(request, ({ state }, subject) => changeMode(state, subject, change)),
      }
    })
    serve(app, api[`DELETE /mode${scope}`], needs('AlterConfigs'), async (request) => ({
      mode: await write(request, ({ state }, subject) => {
        const decision = deleteMode(state, subject, request.query.recursive)
        for (const { key } of decision.records)
          callerOf(request).require(
            needsSubject('AlterConfigs')({ subject: key.subject ?? '' }),
            'AlterConfigs on the topics of all subjects that have a mode in this context',
          )
        return decision
      }),
    }))
  }

  serve(app, api['GET /contexts'], 'per resource', (request) =>
    read(request, ({ state, access }) => {
      const visible = callerOf(request).may(onCluster('Describe'))
        ? new Set(state.contexts())
        : new Set([
            defaultContext,
            ...state
              .subjects(true)
              .filter((one) => access.mayDescribe(one))
              .map(contextOf),
          ])
      const listed = state
        .contexts()
        .filter((name) => visible.has(name) && name.startsWith(request.query.contextPrefix))
      return paged(listed, request.query)
    }),
  )

  serve(app, api['DELETE /contexts/:context'], needsCluster('AlterConfigs'), async (request, reply) => {
    const name = parseContext(request.params.context)
    if (name === null) throw new RegistryError(42208, 'The name of a context cannot contain a colon')
    await write(request, (view) => deleteContext(view, name))
    return reply.code(204).send()
  })

  serve(app, api['GET /v1/metadata/version'], 'authenticated', async () => ({
    version: readVersion(),
    commitId: 'unknown',
  }))

  serve(app, api['GET /v1/metadata/deployment'], 'authenticated', async () => ({
    attributes: ['opensource'],
  }))

  serve(app, api['GET /v1/metadata/id'], needsCluster('Describe'), async (request) => {
    const { clusterId } = await callerOf(request).client.admin().describeCluster()
    const clusters = { 'kafka-cluster': clusterId ?? '', 'schema-registry-cluster': 'schema-registry' }
    return { id: '', scope: { path: [], clusters } }
  })
}

/** @throws RegistryError */
function configChangeOf(body: RouteRequest<(typeof api)['PUT /config']>['body']): RecordValue {
  const { compatibility, compatibilityLevel, compatibilityPolicy: _, validateNames, ...others } = body
  const levels = [compatibility, compatibilityLevel].filter((given) => given !== undefined)
  const [level = null, other] = new Set(
    levels.flatMap((given) => (given === null ? [] : [parseLevel(given)])),
  )
  if (other !== undefined) throw new RegistryError(42203, 'compatibility and compatibilityLevel differ')
  for (const ruleSet of [body.defaultRuleSet, body.overrideRuleSet]) checkRuleSet(parseRuleSet(ruleSet))
  return {
    ...(validateNames !== undefined && { validateNewSchemas: validateNames }),
    ...others,
    ...(levels.length > 0 && { compatibilityLevel: level }),
  }
}
