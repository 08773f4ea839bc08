/**
 * The architecture, as a test: which directory may import which, what is pure, where the world comes in, which words are ours.
 * To change the architecture, change these tables, and say why in docs/internals/architecture.md.
 */
import { readFileSync } from 'node:fs'
import { dirname, join, posix, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { eventCatalog } from '../src/base/event-catalog.ts'
import { pathsBelow } from './support/checkout-files.ts'

const root = resolve(dirname(fileURLToPath(import.meta.url)), '../..')

/** These directories of src only group others. */
const groups = ['security', 'services', 'tools', 'testkit']

/** A directory imports from itself and from these. */
const mayImport: { readonly [directory: string]: readonly string[] } = {
  'src/base': [],
  'src/io': ['src/base'],
  'src/config': ['src/base'],
  // Keystores, handshakes and principals of TLS, for all ports and for the command line.
  'src/security/tls': ['src/base', 'src/io', 'src/config'],
  'src/protocol': ['src/base'],
  'src/records': ['src/base', 'src/io/serve-thread.ts'],
  'src/raft': ['src/base'],
  'src/planner': ['src/base'],
  // Avro, Protobuf and JSON Schema, for the registry and the client's serdes.
  'src/formats': ['src/base'],
  'src/log': ['src/base', 'src/io', 'src/config', 'src/records', 'src/raft/epochs.ts'],
  // The second tier of a log: object stores, the format of objects, upload and read.
  'src/remote': ['src/base', 'src/io', 'src/config', 'src/protocol', 'src/records', 'src/log', 'src/replica'],
  'src/machines': ['src/base', 'src/config', 'src/protocol', 'src/records/varints.ts'],
  // The broker's side of SASL, and the verification of passwords and tokens for HTTP.
  'src/security/authentication': ['src/base', 'src/io', 'src/config', 'src/protocol', 'src/machines'],
  'src/replica': ['src/base', 'src/io', 'src/records', 'src/raft', 'src/log'],
  // Runs a machine on the replica that leads.
  'src/executor': [
    'src/base',
    'src/config',
    'src/io',
    'src/records',
    'src/log',
    'src/machines',
    'src/replica',
  ],
  // What replicas say to each other, as bytes between brokers.
  'src/peers': [
    'src/base',
    'src/io',
    'src/config',
    'src/protocol',
    'src/records',
    'src/raft',
    'src/log',
    'src/replica',
  ],
  'src/broker': [
    'src/planner',
    'src/security/tls',
    'src/base',
    'src/io',
    'src/config',
    'src/protocol',
    'src/records',
    'src/raft',
    'src/log',
    'src/machines',
    'src/replica',
    'src/peers',
    'src/executor',
    'src/remote',
  ],
  // Changes the data directories of stopped brokers.
  'src/tools/recovery': [
    'src/base',
    'src/io',
    'src/config',
    'src/protocol',
    'src/records',
    'src/raft',
    'src/log',
    'src/machines',
    'src/replica',
    'src/executor',
    'src/broker',
  ],
  // Reads a cluster as a client, and writes the data directory of a stopped broker.
  'src/tools/backup': [
    'src/base',
    'src/io',
    'src/config',
    'src/protocol',
    'src/records',
    'src/log',
    'src/machines',
    'src/replica',
    'src/remote',
    'src/broker',
    'src/tools/recovery',
    'client',
  ],
  // The migration tool copies a cluster, as a client of the source and of the target.
  'src/tools/migrate': [
    'src/base',
    'src/io',
    'src/config',
    'src/protocol',
    'src/records',
    'src/services/registry/setting-values.ts',
    'src/services/registry/subject-names.ts',
    'client',
  ],
  // Runs the brokers of one host as child processes.
  'src/tools/supervisor': ['src/base', 'src/io', 'src/broker', 'src/main.ts'],
  // Handlers speak the protocol and ask the broker; settings they only show and check.
  'src/handlers': [
    'src/base',
    'src/io',
    'src/config',
    'src/protocol',
    'src/records',
    'src/machines',
    'src/broker',
  ],
  'src/server': [
    'src/security/authentication',
    'src/security/tls',
    'src/base',
    'src/io',
    'src/config',
    'src/protocol',
    'src/machines',
    'src/broker',
    'src/handlers',
  ],
  // Connects a client to the handlers of any broker; main.ts gives it the server and the peer network.
  'src/services/gateway': ['src/base', 'src/io', 'src/protocol', 'src/records', 'client'],
  // What the command line, the HTTP API and the test kit do to a cluster, with its checks and warnings.
  'src/operations': ['src/base', 'src/config', 'src/protocol', 'client'],
  // The HTTP API is an ordinary user of the client. Of the broker and the server it sees `readOnlyViews` only.
  'src/services/http': [
    'src/operations',
    'src/security/tls',
    'src/security/authentication',
    'src/base',
    'src/config',
    'src/io',
    'src/broker',
    'src/server',
    'src/records',
    'src/services/gateway',
    'src/services/notation',
    'src/services/registry',
    'src/protocol',
    'src/machines',
    'client',
    'src/remote/remote-metrics.ts',
  ],
  'src/services/registry': [
    'src/base',
    'src/formats',
    'src/protocol',
    'src/io',
    'src/services/gateway',
    'client',
  ],
  // Records in JSON, for HTTP, the command line and the test kit.
  'src/services/notation': ['src/base', 'src/services/registry', 'client'],
  // The browser application uses only the HTTP API, the parsers of units and times, and the rules of cleanup policies.
  // Its types come from the declared operations.
  'src/services/console': [
    'src/services/http/operations',
    'src/base/cleanup-policy.ts',
    'src/base/units.ts',
    'src/base/times.ts',
    'src/base/json-comments.ts',
  ],
  'src/testkit/world': ['src/base', 'src/io'],
  // The command line is an ordinary user of the client; `start` and `run` start brokers, `log` reads segments offline.
  // `acl check` runs the broker's pure authorizer;
  // `produce` and `consume` use the registry's value codecs.
  'src/tools/cli': [
    'src/operations',
    'src/tools/supervisor',
    'src/broker/readiness/readiness.ts',
    'src/broker/storage/host-directory.ts',
    'src/broker/storage/identity.ts',
    // The names of kept copies, and the markers in them.
    'src/broker/storage/kept-copies.ts',
    'src/broker/partitions/internal-topics.ts',
    'src/broker/partitions/partition-table.ts',
    'src/records/end-transaction-marker.ts',
    'src/records/batch.ts',
    'src/records/scan.ts',
    'src/planner',
    'src/broker/health',
    'src/protocol',
    'src/security/tls',
    'src/base',
    'src/machines',
    'src/config',
    'src/log',
    'src/io',
    'src/main.ts',
    'src/testkit/embedded',
    'src/tools/recovery',
    'src/tools/backup',
    'src/tools/migrate',
    'src/services/notation',
    'src/services/registry',
    // The rules that the command line shares with the console.
    'src/services/http/admin/full-brokers.ts',
    'src/services/http/admin/retention-preview.ts',
    'src/services/http/admin/space-advice.ts',
    'src/services/http/admin/space-needs.ts',
    'src/services/http/admin/vitals-fields.ts',
    'src/services/http/operations/emptying-obstacle.ts',
    'src/services/http/operations/retention-holds.ts',
    'src/services/http/records/field-filter.ts',
    'src/services/http/records/record-fault.ts',
    'src/services/http/records/worker/render.ts',
    'client',
  ],
  'src/testkit/embedded': ['src', 'client'],
  // The simulation decodes the clients' traffic to count the records that are produced and fetched.
  'src/testkit/simulate': [
    'src/base',
    'src/io',
    'src/protocol',
    'src/records',
    'src/testkit/world',
    'src/testkit/embedded',
    'client',
  ],
  'src/main.ts': ['src'],
  // One notation drives both ends.
  client: [
    'src/base',
    'src/io/address-race.ts',
    'src/io/serve-thread.ts',
    'src/io/worker-thread.ts',
    'src/protocol',
    'src/records',
    'src/planner',
    'src/formats',
  ],
}

/** No clock, no timer, no chance, no I/O, no promise: what these directories do depends on their arguments alone. */
const pure = [
  'src/base',
  'src/config',
  'src/protocol',
  'src/records',
  'src/raft',
  'src/machines',
  'src/planner',
]

/** Pure functions of bytes that Node or native code does better; loading code is all they touch. */
const nativeAllowed: { readonly [file: string]: readonly string[] } = {
  'src/security/authentication/hashing.ts': ['node:crypto'],
  'src/tools/backup/format/documents.ts': ['node:crypto'],
  'src/tools/migrate/schemas.ts': ['node:util'],
  'src/tools/migrate/records/legacy-messages.ts': ['node:zlib'],
  'src/base/koffi.ts': ['node:os'],
  'src/base/system-errors.ts': ['node:os'],
  'src/testkit/world/sim-directory.ts': ['node:os'],
  'src/base/native.ts': ['node:module'],
  'src/peers/proof.ts': ['node:crypto'],
  'src/protocol/scram.ts': ['node:crypto'],
  'src/server/spool-cipher.ts': ['node:crypto'],
  'src/records/gzip.ts': ['node:zlib'],
  'src/records/zstd.ts': ['node:zlib'],
  'client/table/snapshot-content.ts': ['node:string_decoder'],
  'client/table/table-model.ts': ['node:util'],
  'src/records/zstd-library.ts': ['node:fs'],
}

/** Where the process, the clock and the files of Node may be touched by name. */
const worldly = [
  // HTTP is built on node:http. In a simulation, src/testkit/simulate replaces the globals that it uses.
  'src/services/http',
  'src/services/registry',
  'src/services/console',
  'src/io',
  'src/security/tls',
  // S3 is built on node:http, and takes its credentials from the environment. A simulation has its own store.
  'src/remote/stores/s3',
  'src/tools/cli',
  'src/tools/supervisor/child-broker.ts',
  'src/main.ts',
  // It keeps the real world out of a simulation, and has to name it for that.
  'src/testkit/simulate',
  // Keys and certificates are for real TLS sockets.
  'src/testkit/embedded/security/certificate-issuer.ts',
  // Its mark must be unpredictable, and never reaches any output.
  'src/formats/json-numbers.ts',
  'client/base/transport.ts',
  'client/base/tls.ts',
  'client/base/https-fetch.ts',
  'client/base/patient-fetch.ts',
  // Nonces must be unpredictable whatever the transport is.
  'client/security/scram.ts',
  'client/base/worker-threads.ts',
  'client/kafkajs/platform.ts',
  'client/kafkajs/types.ts',
]

const forbiddenCalls: readonly [RegExp, string][] = [
  [/\bDate\.now\b|\bnew Date\(\)/, 'Clock.now'],
  [/\bperformance\.now\b|\bhrtime\b/, 'Clock.monotonic'],
  [/\bsetTimeout\b|\bsetInterval\b/, 'Clock.setTimer'],
  [/\bsetImmediate\b|\bnextTick\b/, 'Clock.soon'],
  [/\bMath\.random\b|\brandomBytes\b|\brandomUUID\b/, 'Random'],
  [/\bprocess\./, 'options passed in by main.ts'],
]

const forbiddenNames = /(Manager|Service|Helper|Util|Utils|Impl)\b/

interface Source {
  readonly path: string
  readonly directory: string
  readonly text: string
  /** Without comments and strings. */
  readonly code: string
  readonly imports: readonly string[]
}

function filesBelow(directory: string): string[] {
  return pathsBelow(join(root, directory)).flatMap((path) =>
    /\.tsx?$/.test(path) ? `${directory}/${path}` : [],
  )
}

function directoryOf(path: string): string {
  const parts = path.split('/')
  if (parts[0] === 'client') return 'client'
  const depth = groups.includes(parts[1] ?? '') ? 3 : 2
  return parts.slice(0, depth).join('/')
}

function readSource(path: string): Source {
  const text = readFileSync(join(root, path), 'utf8')
  const uncommented = text.replace(/\/\*[\s\S]*?\*\//g, '').replace(/(^|[^:'])\/\/.*$/gm, '$1')
  const imports = [...uncommented.matchAll(/(?:\sfrom|\bimport\(?)\s*'([^']+)'/g)].map(
    (match) => match[1] ?? '',
  )
  const code = uncommented.replace(/'(?:\\.|[^'\\\n])*'/g, "''")
  return { path, directory: directoryOf(path), text, code, imports }
}

const sources = [...filesBelow('src'), ...filesBelow('client')].map(readSource)

function targetOf(source: Source, specifier: string): string | null {
  if (!specifier.startsWith('.')) return null
  return posix.join(posix.dirname(source.path), specifier)
}

t.test('every directory is known here', async (t) => {
  const unknown = [...new Set(sources.map((source) => source.directory))].filter(
    (directory) => !(directory in mayImport),
  )
  t.strictSame(unknown, [])
})

t.test('a directory imports only from itself and from the ranks below it', async (t) => {
  const wrong: string[] = []
  for (const source of sources) {
    const allowed = mayImport[source.directory] ?? []
    for (const specifier of source.imports) {
      const target = targetOf(source, specifier)
      if (target === null) continue
      const directory = directoryOf(target)
      const isAllowed =
        directory === source.directory ||
        allowed.includes(directory) ||
        allowed.some((place) => target === place || target.startsWith(`${place}/`))
      if (!isAllowed) wrong.push(`${source.path} imports ${target}`)
    }
  }
  t.strictSame(wrong, [])
})

t.test('src imports only the public entry points of the client, and its internal module', async (t) => {
  const boundary = [
    'client/client.ts',
    'client/avro/avro.ts',
    'client/protobuf/protobuf.ts',
    'client/json-schema/json-schema.ts',
    'client/internal.ts',
  ]
  const wrong = sources
    .filter(({ directory }) => directory !== 'client')
    .flatMap((source) =>
      source.imports
        .map((specifier) => targetOf(source, specifier) ?? '')
        .filter((target) => target.startsWith('client/') && !boundary.includes(target))
        .map((target) => `${source.path} imports ${target}`),
    )
  t.strictSame(wrong, [])
})

t.test("the client's internal module exports only what src uses", async (t) => {
  const namesIn = (code: string, lists: RegExp): string[] =>
    [...code.matchAll(lists)].flatMap(([, list = '']) => list.match(/\w+/g) ?? [])
  const used = new Set(
    sources.flatMap(({ text }) => namesIn(text, /\{([^{}]*)\} from '[./]*client\/internal\.ts'/g)),
  )
  const exported = namesIn(readSource('client/internal.ts').code, /\{([^{}]*)\}/g)
  t.strictSame(
    exported.filter((name) => !used.has(name)),
    [],
  )
})

/** The import cycles among `files`, type imports included, between the units that `unitOf` groups them into. */
function cyclesAmong(files: readonly Source[], unitOf: (path: string) => string): string[] {
  const imported = new Map<string, Set<string>>()
  for (const source of files) {
    const unit = unitOf(source.path)
    const targets = imported.get(unit) ?? new Set()
    imported.set(unit, targets)
    for (const specifier of source.imports) {
      const target = targetOf(source, specifier)
      if (target !== null && unitOf(target) !== unit) targets.add(unitOf(target))
    }
  }
  const cycles: string[] = []
  const visited = new Set<string>()
  const visit = (unit: string, trail: readonly string[]): void => {
    if (trail.includes(unit)) cycles.push([...trail.slice(trail.indexOf(unit)), unit].join(' -> '))
    if (visited.has(unit)) return
    visited.add(unit)
    for (const target of imported.get(unit) ?? []) visit(target, [...trail, unit])
  }
  for (const unit of imported.keys()) visit(unit, [])
  return cycles
}

t.test('no file imports itself, directly or not', async (t) => {
  t.strictSame(
    cyclesAmong([...sources, ...filesBelow('bench').map(readSource)], (path) => path),
    [],
  )
})

t.test('the directories of src/broker, itself included, have no import cycle', async (t) => {
  const broker = sources.filter(({ directory }) => directory === 'src/broker')
  t.strictSame(cyclesAmong(broker, dirname), [])
})

/** Plain values for metrics and probes, and pure functions of them. */
const readOnlyViews = [
  'src/security/authentication/authenticator.ts',
  'src/broker/figures.ts',
  'src/broker/status.ts',
  'src/broker/dead-letters/dead-letter-metrics.ts',
  'src/broker/fetch/session-metrics.ts',
  'src/broker/health/partition-problems.ts',
  'src/broker/partitions/compaction-totals.ts',
  'src/broker/readiness/readiness.ts',
  'src/broker/share/share-metrics.ts',
  'src/broker/snapshots/snapshot-log-start.ts',
  'src/broker/storage/space-plan.ts',
  'src/log/wal/wal-metrics.ts',
  'src/machines/security/authorizer.ts',
  'src/remote/remote-metrics.ts',
  'src/server/http-admission.ts',
  'src/machines/groups/partition-lags.ts',
  'src/machines/share-state/state.ts',
  'src/machines/share-state/waiting-page.ts',
  'src/machines/share-state/waiting-records.ts',
  'src/server/request-metrics.ts',
]

t.test('HTTP and the registry reach a partition only through the handlers', async (t) => {
  const entrances = ['src/services/http', 'src/services/registry', 'src/services/gateway']
  const harmless = [
    ...entrances,
    'src/services/notation',
    'src/operations',
    'src/formats',
    'src/planner',
    'client',
    'src/base',
    'src/config',
    'src/io',
    'src/security/tls',
    'src/protocol',
    'src/records',
  ]
  const byPath = new Map(sources.map((source) => [source.path, source]))
  // The loop also visits what it adds, so it follows indirect imports, and those of types.
  const reached = new Set(sources.filter(({ directory }) => entrances.includes(directory)))
  const wrong: string[] = []
  for (const source of reached) {
    for (const specifier of source.imports) {
      const target = byPath.get(targetOf(source, specifier) ?? '')
      if (target === undefined) continue
      if (harmless.includes(target.directory) || readOnlyViews.includes(target.path)) reached.add(target)
      else wrong.push(`${source.path} imports ${target.path}`)
    }
  }
  t.strictSame(wrong, [])
})

t.test(
  'the declarations of HTTP operations import only TypeBox, because the console uses their types',
  async (t) => {
    const imports = sources.flatMap(({ path, imports }) =>
      path.startsWith('src/services/http/operations/') ? imports : [],
    )
    t.strictSame(
      new Set(imports.filter((specifier) => !specifier.startsWith('./'))),
      new Set(['@sinclair/typebox']),
    )
  },
)

t.test('imports name files, with their ending', async (t) => {
  const wrong = sources.flatMap((source) =>
    source.imports
      .filter((specifier) => specifier.startsWith('.') && !/\.tsx?$/.test(specifier))
      .map((s) => `${source.path}: ${s}`),
  )
  t.strictSame(wrong, [])
})

t.test('pure directories import nothing of Node and await nothing', async (t) => {
  const wrong: string[] = []
  for (const source of sources.filter(({ directory }) => pure.includes(directory))) {
    for (const specifier of source.imports) {
      if (specifier.startsWith('.') || nativeAllowed[source.path]?.includes(specifier)) continue
      wrong.push(`${source.path} imports ${specifier}`)
    }
    if (/\bawait\b|\basync\b|\bPromise\b/.test(source.code)) wrong.push(`${source.path} is asynchronous`)
  }
  t.strictSame(wrong, [])
})

t.test('the world comes in through src/io', async (t) => {
  const wrong: string[] = []
  for (const source of sources) {
    if (worldly.some((place) => source.path === place || source.path.startsWith(`${place}/`))) continue
    for (const [pattern, instead] of forbiddenCalls) {
      const found = pattern.exec(source.code)
      if (found !== null) wrong.push(`${source.path}: ${found[0]} (use ${instead})`)
    }
    for (const specifier of source.imports) {
      if (!specifier.startsWith('node:') || nativeAllowed[source.path]?.includes(specifier)) continue
      if (source.directory === 'client' && ['node:diagnostics_channel'].includes(specifier)) continue
      wrong.push(`${source.path} imports ${specifier}`)
    }
  }
  t.strictSame(wrong, [])
})

t.test('only the test kit asks whether a network is simulated', async (t) => {
  const asking = sources.filter(({ code }) => /\.isSimulated\b/.test(code)).map(({ path }) => path)
  t.strictSame(
    asking.filter((path) => !path.startsWith('src/testkit/')),
    [],
  )
})

t.test("code that may run in jest's sandbox uses isError, not instanceof Error", async (t) => {
  const exempt = /^src\/(tools\/cli\/|services\/console\/|base\/errors\.ts)/
  const wrong = sources.filter(({ path, code }) => !exempt.test(path) && /instanceof Error\b/.test(code))
  t.strictSame(
    wrong.map(({ path }) => path),
    [],
  )
})

t.test('the command line prints only through terminal.ts, which escapes each line', async (t) => {
  const files = sources.filter(({ path }) => /^src\/tools\/(?!cli\/terminal\.ts)/.test(path))
  const matching = (pattern: RegExp) => files.filter(({ code }) => pattern.test(code)).map(({ path }) => path)
  t.same(matching(/\bstd(out|err)\.write\b|\bconsole\.(log|error)\b/), [])
  t.same(matching(/\bprint(Message|Warning)?\(\s*[`'"].*\\n/), [], 'a line feed would be printed as \\x0a')
})

t.test('worker threads are started in one place', async (t) => {
  t.strictSame(
    sources.filter(({ code }) => /\bnew Worker\(/.test(code)).map(({ path }) => path),
    ['src/io/worker-thread.ts'],
  )
})

t.test(
  'no URL of a module has a computed path, for which webpack would copy the whole package',
  async (t) => {
    const wrong = sources.filter(({ code }) => /new URL\((?!'',)[^\n]*, import\.meta\.url/.test(code))
    t.strictSame(
      wrong.map(({ path }) => path),
      [],
    )
  },
)

t.test('every event of the catalog is listed once, and reported somewhere', async (t) => {
  const names = Object.values(eventCatalog).flatMap((section) => Object.keys(section))
  // A key of the catalog or a comparison is no report.
  const literal = /(?<![=!]== |case )'([a-z][a-z.]+)'(?!:)/g
  const reported = new Set(
    sources
      .filter(({ path }) => path.startsWith('src/') && !path.startsWith('src/services/console'))
      .flatMap(({ text }) => [...text.matchAll(literal)].map(([, name]) => name)),
  )
  t.strictSame(
    names.filter((name, i) => names.indexOf(name) !== i),
    [],
    'listed twice',
  )
  t.strictSame(
    names.filter((name) => !reported.has(name)),
    [],
    'nothing reports these',
  )
})

t.test("the broker imports only the event catalog's types, so it never loads the prose", async (t) => {
  const wrong = sources.filter(({ text }) => /^import (?!type )[^']*'[^']*\/event-catalog\.ts'/m.test(text))
  t.strictSame(
    wrong.map(({ path }) => path),
    [],
  )
})

t.test('types say what they are', async (t) => {
  // The compiler of the protocol's codecs emits code: the one place where a type cannot be known.
  const wrong = sources
    .filter(({ path, code }) => path !== 'src/protocol/compiler.ts' && /[:<,|]\s*any\b|\bas any\b/.test(code))
    .map(({ path }) => path)
  t.strictSame(wrong, [])
})

t.test('names are the nouns of the field', async (t) => {
  const wrong: string[] = []
  for (const { path, code } of sources) {
    for (const match of code.matchAll(/\b(?:class|interface|type|function)\s+(\w+)/g)) {
      if (forbiddenNames.test(match[1] ?? '')) wrong.push(`${path}: ${match[1]}`)
    }
    if (!/^[a-z0-9-]+(\.d)?\.tsx?$/.test(path.split('/').at(-1) ?? ''))
      wrong.push(`${path}: file names are kebab-case`)
    if (/export default/.test(code)) wrong.push(`${path}: default export`)
  }
  t.strictSame(wrong, [])
})

t.test('an exported name means one thing', async (t) => {
  const declared = new Map<string, Set<string>>()
  for (const { path, code } of sources) {
    // The adapter has the names of kafkajs, both in its declarations and in its code.
    const part =
      /^(client\/kafkajs\/types\b|client\/kafkajs\b|client\b|src\/services\/console\b)/.exec(path)?.[1] ??
      'src'
    const declarations = code.matchAll(
      /^export (?:abstract |async )*(?:class|interface|type|function\*?|const) (\w+)/gm,
    )
    for (const [, name = ''] of declarations) {
      const key = `${part}: ${name}`
      declared.set(key, (declared.get(key) ?? new Set()).add(path))
    }
  }
  t.strictSame(
    [...declared]
      .filter(([, paths]) => paths.size > 1)
      .map(([name, paths]) => `${name} in ${[...paths].join(', ')}`),
    [],
  )
})

t.test(
  'only a replica truncates its log, and only those who open a log see more than its view',
  async (t) => {
    const outside = sources.filter(({ directory }) => !['src/log', 'src/replica'].includes(directory))
    const opensLogs = /^src\/(broker\/replicas|tools\/recovery|tools\/backup\/restore)\//
    const importsWholeLog = /\{[^{}]*\bLog\b[^{}]*\} from '[./]*log\/log\.ts'/
    const wrong = outside.filter(
      ({ path, directory, text, code }) =>
        (importsWholeLog.test(text) && !opensLogs.test(path)) ||
        // src/raft may call `log.truncate`: its `log` is an index of epochs, not the log on disk.
        (/\blog\.truncate\b/.test(code) && directory !== 'src/raft'),
    )
    t.strictSame(
      wrong.map(({ path }) => path),
      [],
    )
  },
)
