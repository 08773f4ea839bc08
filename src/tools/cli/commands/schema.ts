/** `lograft schema`: manages subjects through the HTTP API of a schema registry. */
import { createReadStream } from 'node:fs'
import {
  type NewSchema,
  type RegisteredSchema,
  RegistryFailed,
  type SchemaRegistry,
  type SchemaVersion,
} from '../../../../client/client.ts'
import { messageOf } from '../../../base/errors.ts'
import { decodeText } from '../../../io/text-encoding.ts'
import { Semaphore } from '../../../io/waiting.ts'
import { parseMarked, withNumbers } from '../../../registry/json-text.ts'
import { detectSchemaType, schemaTypeNames } from '../../../registry/type-detection.ts'
import { type ConfirmFlags, confirmIfTyped } from '../confirm.ts'
import { CommandError, UsageError } from '../errors.ts'
import { count, visible } from '../format.ts'
import { print, printBytes, printJson, printMessage, printTable } from '../terminal.ts'
import type { ClientFlags } from '../with-client.ts'
import { withRegistry } from '../with-registry.ts'

export type VersionChoice = number | 'latest'

export interface ReferenceFlag {
  readonly name: string
  readonly subject: string
  readonly version: VersionChoice
}

interface ReadFlags extends ClientFlags {
  readonly deleted?: boolean
}

interface InputFlags extends ClientFlags {
  readonly type?: string
  readonly reference?: readonly ReferenceFlag[]
}

const requestsInFlightMax = 8
const schemaBytesMax = 16 * 1024 * 1024
const errorCodes = {
  noSubject: 40401,
  noVersion: 40402,
  subjectSoftDeleted: 40404,
  versionSoftDeleted: 40406,
}

/** Resolves with null when the registry responds with one of these error codes. */
function tolerating<T>(codes: readonly number[], request: Promise<T>): Promise<T | null> {
  return request.catch((error: unknown) => {
    if (error instanceof RegistryFailed && codes.includes(error.errorCode)) return null
    throw error
  })
}

export function printSchemas(only: string | undefined, flags: ReadFlags): Promise<void> {
  const options = { deleted: flags.deleted === true }
  return withRegistry(flags, async (registry) => {
    const wanted =
      only === undefined
        ? (await registry.subjects(options))
            .sort()
            .map((subject) => ({ subject, version: 'latest' as const }))
        : (await registry.versions(only, options)).map((version) => ({ subject: only, version }))
    const turns = new Semaphore(requestsInFlightMax)
    const failed = new AbortController()
    const describe = async (subject: string, version: VersionChoice) => {
      failed.signal.throwIfAborted()
      const found = await readableVersion(registry, subject, version, options)
      return {
        subject,
        version: found?.version ?? (version === 'latest' ? null : version),
        id: found?.id ?? null,
        schemaType: found?.schemaType ?? null,
      }
    }
    const rows = await Promise.all(
      wanted.map(({ subject, version }) => turns.run(() => describe(subject, version))),
    ).finally(() => failed.abort())
    if (flags.json === true) for (const row of rows) await printJson(row)
    else
      await printTable(
        ['SUBJECT', 'VERSION', 'ID', 'TYPE'],
        rows.map((row) => Object.values(row).map((cell) => cell ?? '-')),
      )
  })
}

/** Resolves with null for a version that the user may only list, or that has just been deleted. */
function readableVersion(
  registry: SchemaRegistry,
  ...which: Parameters<SchemaRegistry['version']>
): Promise<SchemaVersion | null> {
  return registry.version(...which).catch((error: unknown) => {
    if (error instanceof RegistryFailed && [403, 404].includes(error.status)) return null
    throw error
  })
}

export function printSchema(
  subject: string | undefined,
  version: VersionChoice | undefined,
  flags: ReadFlags & { readonly id?: number },
): Promise<void> {
  const { id, deleted = false } = flags
  const show = <Found extends RegisteredSchema>(found: Found) =>
    flags.json === true ? printJson(found) : printBytes(Buffer.from(`${textOf(found)}\n`))
  if (subject !== undefined && id === undefined)
    return withRegistry(flags, async (registry) =>
      show(await registry.version(subject, version ?? 'latest', { deleted })),
    )
  if (subject === undefined && id !== undefined)
    return withRegistry(flags, async (registry) => show({ ...(await registry.schema(id)), id }))
  throw new UsageError('name either a subject or --id')
}

/** A pipe gets the registered text. On a terminal, JSON is indented and control characters are escaped. */
function textOf({ schema }: RegisteredSchema): string {
  return process.stdout.isTTY
    ? indented(schema)
        .trimEnd()
        .replace(/[^\n\t]+/g, visible)
    : schema.replace(/\n$/, '')
}

function indented(schema: string): string {
  try {
    return withNumbers(JSON.stringify(parseMarked(schema), null, 2))
  } catch {
    return schema.replaceAll('\r\n', '\n')
  }
}

export function registerSchemaFile(subject: string, file: string, flags: InputFlags): Promise<void> {
  return withRegistry(flags, async (registry) => {
    const { id, version } = await registry.registerVersion(subject, await readSchema(registry, file, flags))
    if (flags.json === true) await printJson({ subject, version, id })
    else await print(`the schema is version ${version} of ${subject}, with id ${id}`)
  })
}

export function checkSchemaFile(
  subject: string,
  file: string,
  flags: InputFlags & { readonly against?: VersionChoice },
): Promise<void> {
  return withRegistry(flags, async (registry) => {
    const schema = await readSchema(registry, file, flags)
    const isNew =
      typeof flags.against !== 'number' &&
      (await tolerating([errorCodes.noSubject], registry.versions(subject))) === null
    if (isNew) printMessage(`lograft: warning: ${subject} has no versions to compare with`)
    const checking = registry.checkCompatibility(subject, schema, flags.against).catch((error: unknown) => {
      if (flags.against !== undefined || !isUnknownRoute(error)) throw error
      printMessage(
        'lograft: warning: this registry can only be asked about one version, so the latest is used',
      )
      return registry.checkCompatibility(subject, schema, 'latest')
    })
    // Some registries validate the first schema of a subject, and others report the subject as missing.
    const verdict = await tolerating(isNew ? [errorCodes.noSubject, errorCodes.noVersion] : [], checking)
    const { compatible, messages } = verdict ?? { compatible: true, messages: [] }
    if (flags.json === true) await printJson({ subject, compatible, messages })
    else if (compatible) await print(`the schema is compatible with ${subject}`)
    else await print(messages)
    if (!compatible) throw new CommandError(`the schema is not compatible with ${subject}`)
  })
}

function isUnknownRoute(error: unknown): boolean {
  return (
    error instanceof RegistryFailed &&
    [404, 405].includes(error.status) &&
    error.errorCode !== errorCodes.noSubject
  )
}

async function readSchema(registry: SchemaRegistry, file: string, flags: InputFlags): Promise<NewSchema> {
  const schema = await readInput(file)
  const schemaType =
    schemaTypeNames.find((name) => name === flags.type?.toUpperCase()) ?? detectSchemaType(schema, file)
  if (schemaType === null)
    throw new UsageError('the type of the schema is unclear: pass --type avro, protobuf or json')
  const references = (flags.reference ?? []).map(async ({ name, subject, version }) => ({
    name,
    subject,
    version: await versionNumber(registry, subject, version),
  }))
  return { schema, schemaType, references: await Promise.all(references) }
}

async function readInput(file: string): Promise<string> {
  const chunks: Buffer[] = []
  let size = 0
  try {
    const input: AsyncIterable<Buffer> = file === '-' ? process.stdin : createReadStream(file)
    for await (const chunk of input) {
      size += chunk.length
      if (size > schemaBytesMax) throw new Error('it is larger than 16 MiB')
      chunks.push(chunk)
    }
    // Line ends must not make it a different schema.
    const text = decodeText(Buffer.concat(chunks)).replace(/\r\n?/g, '\n')
    if (text.trim() === '') throw new Error('it is empty')
    return text
  } catch (error) {
    throw new UsageError(`no schema can be read from ${file === '-' ? 'stdin' : file}: ${messageOf(error)}`)
  }
}

async function versionNumber(
  registry: SchemaRegistry,
  subject: string,
  version: VersionChoice,
): Promise<number> {
  return version === 'latest' ? (await registry.version(subject, version)).version : version
}

export function runSchemaCompatibility(
  name: string | undefined,
  flags: ClientFlags & { readonly default?: boolean; readonly set?: string },
): Promise<void> {
  // A forgotten subject must not change all subjects.
  if ((name === undefined) !== (flags.default === true))
    throw new UsageError('name either a subject or --default')
  const subject = name ?? null
  return withRegistry(flags, async (registry) => {
    if (flags.set !== undefined) await registry.setCompatibility(subject, flags.set)
    const compatibility = flags.set ?? (await registry.compatibility(subject))
    if (subject !== null) await warnIfEmpty(registry, subject)
    await (flags.json === true ? printJson({ subject, compatibility }) : print(`${compatibility}`))
  })
}

/** A level may precede a subject's first version, so a registry accepts a misspelled name. */
async function warnIfEmpty(registry: SchemaRegistry, subject: string): Promise<void> {
  // A name like :.staging: stands for all subjects of a context.
  if (/^:\.[^:]*:$/.test(subject)) return
  try {
    await registry.versions(subject)
  } catch (error) {
    // The command has succeeded, even if its user may not list the versions.
    if (!(error instanceof RegistryFailed)) throw error
    if (error.errorCode === errorCodes.noSubject)
      printMessage(`lograft: warning: ${subject} has no versions; check its name with lograft schema list`)
  }
}

export function deleteSchemas(
  subject: string,
  choice: VersionChoice | undefined,
  flags: ClientFlags & ConfirmFlags & { readonly permanent?: boolean },
): Promise<void> {
  const { permanent = false } = flags
  // After a soft deletion of the latest version, the same word would select the live version before it.
  if (permanent && choice === 'latest')
    throw new UsageError(
      '--permanent needs the number of the version: lograft schema list SUBJECT --deleted shows all',
    )
  return withRegistry(flags, async (registry, address) => {
    // Resolve 'latest' once, because it means a different version after each deletion.
    const version = choice && (await versionNumber(registry, subject, choice))
    const what = version === undefined ? `subject ${subject}` : `version ${version} of ${subject}`
    await confirmIfTyped(
      permanent
        ? `On ${address}: delete ${what} permanently? Its records can then no longer be decoded.`
        : `On ${address}: delete ${what}?`,
      flags,
    )
    // A registry deletes permanently only what is soft-deleted. If nothing exists, the second request reports that.
    if (permanent) await tolerating(Object.values(errorCodes), registry.delete(subject, { version }))
    const versions = await registry.delete(subject, { version, permanent })
    const extent = version === undefined ? ` (${count(versions.length, 'version')})` : ''
    if (flags.json === true) await printJson({ subject, versions, deleted: true, permanent })
    else await print(`${what} deleted${permanent ? ' permanently' : ''}${extent}`)
  })
}
