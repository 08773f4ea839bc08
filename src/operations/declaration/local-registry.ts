/** Gives a plan the registry of the broker in which it runs, which needs neither HTTP nor credentials. */
import type { NewSchema } from '../../../client/client.ts'
import type { Workers } from '../../io/workers.ts'
import { testCompatibility } from '../../registry/compatibility.ts'
import { versionOf } from '../../registry/queries.ts'
import type { RegistryDecision } from '../../registry/records.ts'
import { register } from '../../registry/registration.ts'
import { SchemaAnalysis, settle } from '../../registry/schema-analysis.ts'
import { lookUp, type RegistryView, type SubjectAccess } from '../../registry/schema-request.ts'
import { parseLevel } from '../../registry/setting-values.ts'
import { changeConfig, configOf } from '../../registry/settings.ts'
import type { SharedSchemaStore } from '../../registry/shared-store.ts'
import type { RegistryState } from '../../registry/state.ts'
import { defaultContext } from '../../registry/subject-names.ts'
import type { TargetRegistry } from './schema-plan.ts'

export interface RegistryServices {
  readonly schemas: SharedSchemaStore
  readonly workers: Workers
}

type Step<Result> = (view: RegistryView, subject: string) => Result

const access: SubjectAccess = { mayDescribe: () => true, mayRead: () => true, requireReferenced: () => {} }

function requestOf({ schema, schemaType = 'AVRO', references = [] }: NewSchema) {
  return { schema, schemaType, references, normalize: false, version: 0, origin: null, force: false }
}

export function localRegistry({ schemas, workers }: RegistryServices, registeredMs: number): TargetRegistry {
  const analysis = new SchemaAnalysis(workers)
  const run = <Result>(state: RegistryState, name: string, step: Step<Result>): Result =>
    step({ state, analysis, access }, state.resolveAlias(state.qualify(defaultContext, name)))
  const read = <Result>(name: string, query: Step<Result>) =>
    schemas.read().then((state) => settle(() => run(state, name, query)))
  const write = <Reply>(name: string, decide: Step<RegistryDecision<Reply>>) =>
    schemas.write((state) => run(state, name, decide))
  return {
    versions: (name, options) =>
      read(name, ({ state }, subject) => state.versions(subject, options?.deleted).map((one) => one.version)),
    version: (name, version, options) =>
      read(name, ({ state }, subject) => {
        const stored = versionOf(state, subject, String(version), options?.deleted)
        return { ...stored, references: stored.targets, ruleSet: stored.ruleSet ?? {} }
      }),
    lookupVersion: (name, schema) =>
      read(name, (view, subject) => lookUp(view, subject, requestOf(schema), false)),
    registerVersion: (name, schema) =>
      write(name, (view, subject) => register(view, subject, { ...requestOf(schema), registeredMs })),
    async checkCompatibility(name, schema) {
      const messages = await read(name, (view, subject) =>
        testCompatibility(view, subject, null, requestOf(schema)),
      )
      return { compatible: messages.length === 0, messages }
    },
    compatibility: (name) =>
      read(name ?? '', ({ state }, subject) => configOf(state, subject).compatibilityLevel),
    ownCompatibility: (name) =>
      read(name, ({ state }, subject) => state.configs.get(subject)?.compatibilityLevel),
    async setCompatibility(name, level) {
      const change = { compatibilityLevel: parseLevel(level) }
      await write(name ?? '', ({ state }, subject) => changeConfig(state, subject, change))
    },
  }
}
