/** The heavy requests of the stall benchmark. They use only routes and parameters that release 68264e8 has. */
export interface HeavyRequest {
  readonly name: string
  readonly path: string
  /** Without it, a GET. */
  readonly body?: string
  readonly type?: string
  /** Requests that are sent before it, and not measured. */
  readonly setup?: readonly { readonly path: string; readonly body: string }[]
  readonly afterRestart?: boolean
}

const list = <Item>(length: number, item: (n: number) => Item): Item[] =>
  Array.from({ length }, (_, n) => item(n))

function avro(fields: number, name = 'Parcel'): string {
  const field = (n: number) => ({ name: `c${n}`, type: ['null', 'string'], default: null })
  return JSON.stringify({ schema: JSON.stringify({ type: 'record', name, fields: list(fields, field) }) })
}

const typed = (schemaType: string, schema: string): string => JSON.stringify({ schemaType, schema })
const versionsOf = (subject: string): string => `/subjects/${subject}/versions`

/** @param scale 1 for the sizes in the names of a full run */
export function heavyRequests(scale: number): HeavyRequest[] {
  const [fields, values, versions, subjects, records] = [5000, 10_000, 100, 2000, 10_000].map((n) =>
    Math.ceil(n * scale),
  ) as [number, number, number, number, number]
  const protobuf = `syntax = "proto3"; message Parcel { ${list(fields, (n) => `string c${n} = ${n + 1};`).join(' ')} }`
  const order = (n: number) => ({
    id: n,
    lines: list(32, (line) => ({ sku: `sku-${n}-${line}`, count: line, price: 9.5 })),
  })
  const orders = list(records, (n) => JSON.stringify({ key: n, value: order(n) }))
  const texts = JSON.stringify(list(records, (n) => ({ key: `${n}`, value: 'x'.repeat(1600) })))
  const size = (body: string): string => `${(body.length / 1e6).toFixed(0)} MB`
  const [json, ndjson] = [`[${orders.join(',')}]`, orders.join('\n')]
  const topic = (name: string) => [{ path: '/api/topics', body: JSON.stringify({ name, partitions: 6 }) }]
  return [
    { name: `register Avro, ${fields} fields`, path: versionsOf('wide'), body: avro(fields) },
    { name: 'register its second version', path: versionsOf('wide'), body: avro(fields + 1) },
    {
      name: 'check a third version',
      path: `/compatibility${versionsOf('wide')}/latest`,
      body: avro(fields + 2),
    },
    { name: 'look up the first version', path: '/subjects/wide', body: avro(fields) },
    {
      name: `register JSON Schema, enum of ${values}`,
      path: versionsOf('enum'),
      body: typed('JSON', JSON.stringify({ enum: list(values, (n) => `zip${n}`) })),
    },
    {
      name: `register Protobuf, ${fields} fields`,
      path: versionsOf('proto'),
      body: typed('PROTOBUF', protobuf),
    },
    {
      name: `register after ${versions} versions`,
      setup: list(versions, (n) => ({ path: versionsOf('long'), body: avro(200 + n) })),
      path: versionsOf('long'),
      body: avro(200 + versions),
    },
    {
      name: `register after ${subjects} subjects`,
      setup: list(subjects, (n) => ({ path: versionsOf(`s${n}`), body: avro(5, `R${n}`) })),
      path: versionsOf('last'),
      body: avro(5, 'Last'),
    },
    { name: 'list all schemas', path: '/schemas' },
    {
      name: `POST ${size(texts)} of text`,
      setup: topic('texts'),
      path: '/api/topics/texts/records',
      body: texts,
    },
    {
      name: `POST ${size(json)} of JSON`,
      setup: topic('orders'),
      path: '/api/topics/orders/records?encoding=json',
      body: json,
    },
    {
      name: `POST ${size(ndjson)} of NDJSON`,
      path: '/api/topics/orders/records?encoding=json',
      body: ndjson,
      type: 'application/x-ndjson',
    },
    { name: `read ${records} records as text`, path: `/api/topics/texts/records?limit=${records}` },
    {
      name: `read ${records} records as JSON`,
      path: `/api/topics/orders/records?encoding=json&limit=${records}`,
    },
    {
      name: 'search them all, without a match',
      path: '/api/topics/orders/records/page?encoding=auto&search=none',
    },
    { name: 'first registry request after a restart', path: '/subjects', afterRestart: true },
  ]
}
