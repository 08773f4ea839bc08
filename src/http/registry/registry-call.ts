/** One request to the registry: its caller, its subject, and its use of the store and the worker thread. */
import type { FastifyRequest } from 'fastify'
import { notPermitted } from '../../registry/errors.ts'
import type { RegistryDecision, RegistryRecord } from '../../registry/records.ts'
import { sourceOf } from '../../registry/references.ts'
import { SchemaAnalysis, settle } from '../../registry/schema-analysis.ts'
import { schemaProgram } from '../../registry/schema-program.ts'
import type { RegistryView } from '../../registry/schema-request.ts'
import type { SchemaFormat } from '../../registry/schema-type.ts'
import type { RegistryState } from '../../registry/state.ts'
import type { StoredSchema } from '../../registry/stored-schema.ts'
import { defaultContext } from '../../registry/subject-names.ts'
import { callerOf, type HttpCaller } from '../access/caller.ts'
import type { PathParams } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { needsSchemaRead, type SubjectPermission, subjectAccessOf } from './subject-access.ts'

export type RegistryContext = Pick<HttpContext, 'schemas' | 'workers' | 'clock' | 'migrationFence'>

export class RegistryCall {
  readonly caller: HttpCaller
  readonly #context: RegistryContext
  readonly #request: FastifyRequest
  readonly #analysis: SchemaAnalysis

  constructor(context: RegistryContext, request: FastifyRequest) {
    this.caller = callerOf(request)
    this.#context = context
    this.#request = request
    this.#analysis = new SchemaAnalysis(context.workers)
  }

  /** The subject or context in the path; '' when there is none. */
  named(state: RegistryState): string {
    return state.qualify(defaultContext, (this.#request.params as PathParams).subject ?? '')
  }

  /**
   * The subject that the path stands for. An alias needs the route's permission on its target too. @throws HttpProblem
   * 403
   */
  subject(state: RegistryState): string {
    const { access } = this.#request.routeOptions.config
    return this.resolve(state, this.named(state), typeof access === 'function' ? access : needsSchemaRead)
  }

  /** Follows an alias. The caller needs the permission on both subjects. @throws HttpProblem 403 */
  resolve(state: RegistryState, named: string, permission: SubjectPermission): string {
    const subject = state.resolveAlias(named)
    this.caller.require(permission({ subject: named }))
    this.caller.require(permission({ subject }), `the same permission on the target of the alias '${named}'`)
    return subject
  }

  /** Runs a query on the current state. */
  async read<Result>(query: (view: RegistryView) => Result): Promise<Result> {
    const state = await this.#context.schemas.read()
    return await settle(() => query(this.#viewOf(state)))
  }

  /** Carries out a decision, and audits a change under the caller's principal. */
  async write<Reply>(decide: (view: RegistryView) => RegistryDecision<Reply>): Promise<Reply> {
    const { records, reply } = await this.#context.schemas.write((state) => {
      const decision = decide(this.#viewOf(state))
      return { ...decision, reply: decision }
    })
    if (records.length > 0) this.caller.audit({ records: records.map(auditedPartOf) })
    return reply
  }

  /** The text of a schema in the format that the client has asked for. An unknown format is ignored. */
  async textOf(state: RegistryState, stored: StoredSchema, asked: string): Promise<string> {
    const name = asked.trim().toLowerCase()
    if (name === 'logical') throw notPermitted('The format logical is not supported')
    const format = formatsOfType[stored.schemaType]?.find((one) => one === name)
    if (format === undefined) return stored.schema
    if (format === 'resolved')
      subjectAccessOf(this.caller).requireReferenced(state.referencedSubjects(stored.targets))
    return await this.#context.workers.run(schemaProgram, 'format', {
      source: sourceOf(state, stored),
      format,
    })
  }

  #viewOf(state: RegistryState): RegistryView {
    return { state, analysis: this.#analysis, access: subjectAccessOf(this.caller) }
  }
}

const formatsOfType: Readonly<Record<string, readonly SchemaFormat[]>> = {
  AVRO: ['resolved'],
  PROTOBUF: ['serialized', 'ignore_extensions'],
}

/** Returns a record for the audit log, without the large schema text, or metadata and rules, which may be secret. */
function auditedPartOf({ key, value }: RegistryRecord): object {
  const fields = Object.entries(value ?? {})
    .filter(([name, field]) => field !== undefined && name !== 'schema' && name !== 'meaning')
    .map(([name, field]) => [name, /metadata$|ruleSet$/i.test(name) ? '[hidden]' : field])
  return { ...key, value: value === null ? null : Object.fromEntries(fields) }
}
