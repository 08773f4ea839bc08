/** The decisions of the registry on a state of their own, without a broker. */
import { runTask, type Workers } from '../../src/io/workers.ts'
import { parseRecord, type RegistryDecision, type RegistryRecord } from '../../src/registry/records.ts'
import { register, type SchemaRegistration } from '../../src/registry/registration.ts'
import { SchemaAnalysis, settle } from '../../src/registry/schema-analysis.ts'
import { lookUp, type RegistryView } from '../../src/registry/schema-request.ts'
import { changeConfig } from '../../src/registry/settings.ts'
import { RegistryState } from '../../src/registry/state.ts'
import type { StoredSchema } from '../../src/registry/stored-schema.ts'

const registrationOf = (given: Partial<SchemaRegistration>): SchemaRegistration => ({
  ...{ schema: null, schemaType: 'AVRO', references: [], normalize: false },
  ...{ version: 0, origin: null, registeredMs: 0, force: false },
  ...given,
})

/** An Avro record with optional fields of these names. */
export const recordWith = (...names: string[]): string =>
  JSON.stringify({
    type: 'record',
    name: 'Parcel',
    fields: names.map((name) => ({ name, type: 'int', default: 0 })),
  })

export class MemoryRegistry {
  readonly state = new RegistryState()
  readonly log: RegistryRecord[] = []
  /** The JSON of the input of each task for the worker thread. */
  readonly tasks: string[] = []

  constructor(records: readonly RegistryRecord[] = []) {
    this.append(records)
  }

  append(records: readonly RegistryRecord[]): void {
    for (const { key, value } of records) {
      const record = parseRecord(JSON.stringify(key), JSON.stringify(value))
      this.state.apply(record)
      this.log.push(record)
    }
  }

  async read<Result>(query: (view: RegistryView) => Result): Promise<Result> {
    const run: Workers['run'] = async (program, name, input) => {
      this.tasks.push(JSON.stringify(input))
      return (await runTask(program, { name, input: structuredClone(input) })) as never
    }
    const access = { mayDescribe: () => true, mayRead: () => true, requireReferenced: () => {} }
    const view = {
      state: this.state,
      analysis: new SchemaAnalysis({ run }),
      access,
    }
    return await settle(() => query(view))
  }

  async write<Reply>(decide: (view: RegistryView) => RegistryDecision<Reply>): Promise<Reply> {
    const { records, reply } = await this.read(decide)
    this.append(records)
    return reply
  }

  register(subject: string, request: Partial<SchemaRegistration>): Promise<StoredSchema> {
    return this.write((view) => register(view, subject, registrationOf(request)))
  }

  lookUp(subject: string, request: Partial<SchemaRegistration>): Promise<StoredSchema> {
    return this.read((view) => lookUp(view, subject, registrationOf(request), false))
  }

  async configure(subject: string, change: Record<string, unknown>): Promise<void> {
    await this.write(({ state }) => changeConfig(state, subject, change))
  }

  all(): StoredSchema[] {
    return this.state.subjects(true).flatMap((subject) => this.state.versions(subject, true))
  }
}
