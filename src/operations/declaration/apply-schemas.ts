/** Registers declared schemas directly in a broker's store, which needs neither HTTP nor credentials. */
import { messageOf } from '../../base/errors.ts'
import type { Workers } from '../../io/workers.ts'
import { encryptionRuleOf } from '../../services/registry/contract.ts'
import { sourceOf } from '../../services/registry/references.ts'
import { register } from '../../services/registry/registration.ts'
import { SchemaAnalysis } from '../../services/registry/schema-analysis.ts'
import type { SubjectAccess } from '../../services/registry/schema-request.ts'
import { parseLevel } from '../../services/registry/setting-values.ts'
import { changeConfig } from '../../services/registry/settings.ts'
import type { SharedSchemaStore } from '../../services/registry/shared-store.ts'
import type { StoredSchema } from '../../services/registry/stored-schema.ts'
import { defaultContext } from '../../services/registry/subject-names.ts'
import { loadCodec } from '../../services/registry/value-codec.ts'
import type { ClusterDeclaration, DeclaredSchema } from './declaration.ts'
import { DeclarationError } from './declaration-error.ts'
import { type SeedSchema, seedSchemaNames } from './seed-records.ts'

export interface LocalRegistry {
  readonly schemas: SharedSchemaStore
  readonly workers: Workers
}

const access: SubjectAccess = { mayDescribe: () => true, mayRead: () => true, requireReferenced: () => {} }

/** Returns the schemas that the seed records need. @throws DeclarationError */
export async function applySchemas(
  services: LocalRegistry,
  { schemas, topics }: ClusterDeclaration,
  nowMs: number,
): Promise<SeedSchema[]> {
  const needed = new Set(topics.flatMap(({ records }) => records.flatMap(seedSchemaNames)))
  const versions = new Map<string, number>()
  const registered: SeedSchema[] = []
  for (const declared of schemas) {
    const { at, subject } = declared
    try {
      const stored = await registerDeclared(services, declared, versions, nowMs)
      versions.set(subject, stored.version)
      const { id, guid } = stored
      if (![subject, id, guid].some((name) => needed.has(name))) continue
      const source = sourceOf(await services.schemas.read(), stored)
      const codec = await loadCodec(id, { ...source, encryptionRule: encryptionRuleOf(stored.ruleSet) })
      registered.push({ subject, id, guid, codec })
    } catch (cause) {
      throw new DeclarationError(at, `the schema of '${subject}' was rejected: ${messageOf(cause)}`, {
        cause,
      })
    }
  }
  return registered
}

/** @param versions the version that each subject's last declaration has got */
async function registerDeclared(
  { schemas, workers }: LocalRegistry,
  declared: DeclaredSchema,
  versions: ReadonlyMap<string, number>,
  registeredMs: number,
): Promise<StoredSchema> {
  const { schema, schemaType, compatibility } = declared
  const current = await schemas.read()
  const subject = current.resolveAlias(current.qualify(defaultContext, declared.subject))
  const compatibilityLevel = compatibility && parseLevel(compatibility)
  if (compatibilityLevel && compatibilityLevel !== current.configs.get(subject)?.compatibilityLevel)
    await schemas.write((state) => changeConfig(state, subject, { compatibilityLevel }))
  const references = declared.references.map((target) => ({
    ...target,
    version: target.version ?? versions.get(target.subject) ?? -1,
  }))
  const request = {
    schema,
    schemaType,
    references,
    registeredMs,
    normalize: false,
    version: 0,
    origin: null,
    force: false,
  }
  const analysis = new SchemaAnalysis(workers)
  return await schemas.write((state) => register({ state, analysis, access }, subject, request))
}
