/** docs/reference/http.md, generated from the OpenAPI document that a broker serves. */
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { cell, markdownTable } from './markdown.ts'

interface Schema {
  readonly description?: string
  readonly default?: string | number | boolean
  readonly enum?: readonly string[]
  readonly maximum?: number
  readonly properties?: Readonly<Record<string, Schema>>
  readonly items?: Schema
  readonly anyOf?: readonly Schema[]
}

interface Body {
  readonly content?: Readonly<Record<string, { readonly schema: Schema } | undefined>>
}

interface Operation {
  readonly tags: readonly string[]
  readonly summary: string
  readonly description?: string
  readonly parameters?: readonly { name: string; in: string; description?: string; schema: Schema }[]
  readonly requestBody?: Body
  readonly responses: Readonly<Record<string, Body | undefined>>
}

export async function httpPage(): Promise<string> {
  await using cluster = await startCluster({ http: true })
  const response = await fetch(`${cluster.brokers[0]?.http}/api/openapi.json`)
  const { paths } = (await response.json()) as { paths: Record<string, Record<string, Operation>> }
  const operations = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({
      route: `${method.toUpperCase()} ${path}`,
      operation,
    })),
  )
  const chapters = [...new Set(operations.map(({ operation }) => operation.tags.join()))].map((tag) => {
    const own = operations.filter(({ operation }) => operation.tags.join() === tag)
    const title = `${tag.charAt(0).toUpperCase()}${tag.slice(1)}`
    return [`## ${title}`, ...own.map(({ route, operation }) => section(route, operation))].join('\n\n')
  })
  return `# HTTP reference

<!-- written by \`npm run docs\` from src/http/routes; a test compares them -->

The routes of the [HTTP API](../http.md) and the [schema registry](../registry.md), with the ACLs that they need. Response fields whose names say
it all are left out: \`/api/openapi.json\` has the complete schemas and statuses.

${chapters.join('\n\n')}
`
}

function section(
  route: string,
  { summary, description, parameters = [], requestBody, responses }: Operation,
): string {
  const rows = [
    ...parameters
      .filter((parameter) => parameter.in !== 'path')
      .map(({ name, in: place, description, schema }) =>
        row(name, place, { ...schema, ...(description && { description }) }),
      ),
    ...fieldsOf(jsonOf(requestBody)).map(([name, schema]) => row(name, 'body', schema)),
    ...fieldsOf(jsonOf(responses['200']))
      .filter(([, schema]) => schema.description !== undefined)
      .map(([name, schema]) => row(name, 'response', schema)),
  ]
  const fields = rows.length === 0 ? [] : [markdownTable(['name', 'in', 'meaning'], rows)]
  return [`### ${route}`, `${summary}. ${description ?? ''}`.trim(), ...fields].join('\n\n')
}

const jsonOf = (body: Body | undefined): Schema => body?.content?.['application/json']?.schema ?? {}

/** The fields of an object, or of the objects in a list. Nested ones have dotted names. */
function fieldsOf({ properties = {}, items, anyOf }: Schema): [string, Schema][] {
  const inner = items ?? anyOf?.find((choice) => choice.properties !== undefined)
  if (inner !== undefined) return fieldsOf(inner)
  return Object.entries(properties).flatMap(([name, schema]): [string, Schema][] => [
    [name, schema],
    ...fieldsOf(schema)
      .filter(([, nested]) => nested.description !== undefined)
      .map(([nestedName, nested]): [string, Schema] => [`${name}.${nestedName}`, nested]),
  ])
}

function row(name: string, place: string, schema: Schema): string[] {
  const isLimited = schema.maximum !== undefined && schema.maximum < 2 ** 31 - 1
  const facts = [
    schema.description,
    schema.enum && `one of ${schema.enum.map((value) => `\`${value}\``).join(', ')}`,
    isLimited && `at most ${schema.maximum}`,
    schema.default !== undefined && schema.default !== '' && `default \`${schema.default}\``,
  ]
  return [`\`${name}\``, place, cell(facts.filter(Boolean).join('; '))]
}
