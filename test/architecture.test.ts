/**
 * The architecture, as a test: which directory may import which, what is pure, where the world comes in, which words are ours.
 * To change the architecture, change these tables, and say why in docs/internals/architecture.md.
 */
import { readFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import t from 'tap'
import { eventCatalog } from '../src/base/event-catalog.ts'
import { pathsBelow } from './support/checkout-files.ts'

const root = dirname(import.meta.dirname)

/** These directories of src only group others. */
const groups = ['security', 'tools', 'testkit']

/** From the bottom up. A directory imports only from itself and from earlier layers. */
const layers: readonly (readonly string[])[] = [
  ['src/base'],
  ['src/io', 'src/config', 'src/protocol', 'src/raft', 'src/planner', 'src/formats'],
  ['src/records', 'src/security/tls'],
  ['src/log', 'src/machines'],
  ['src/replica', 'src/security/authentication'],
  ['src/executor', 'src/peers', 'src/remote'],
  ['src/broker'],
  ['src/handlers', 'src/tools/recovery'],
  ['src/server'],
  // The layers from here on reach a running broker's partitions as a client does.
  ['client'],
  ['src/gateway', 'src/tools/backup'],
  ['src/registry'],
  ['src/notation', 'src/tools/migrate'],
  ['src/operations'],
  ['src/http'],
  ['src/main.ts', 'src/console'],
  ['src/tools/supervisor', 'src/testkit/world'],
  ['src/testkit/embedded'],
  ['src/testkit/simulate', 'src/tools/cli'],
]

/** These are bundled into users' programs and pages, so they import only a part of the layers below them. */
const bundled: { readonly [directory: string]: RegExp } = {
  client:
    /^src\/(base|protocol|records|planner|formats)\/|^src\/io\/(address-race|runtime|serve-thread|worker-thread)\.ts/,
  'src/console':
    /^src\/(base|http\/routes)\/|^src\/protocol\/schemas-topic\.ts|^src\/operations\/(retention\/holds|trim\/obstacle)\.ts/,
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
  'src/operations/dead-letters/selection.ts': ['node:crypto'],
  'src/notation/render-record.ts': ['node:buffer', 'node:string_decoder', 'node:util'],
  'src/tools/backup/format/documents.ts': ['node:crypto'],
  'src/tools/migrate/schemas.ts': ['node:util'],
  'src/tools/migrate/records/legacy-messages.ts': ['node:zlib'],
  'src/base/crc32c.ts': ['node:zlib'],
  'src/base/koffi.ts': ['node:os'],
  'src/base/system-errors.ts': ['node:os'],
  'src/testkit/world/sim-directory.ts': ['node:os'],
  'src/base/native.ts': ['node:module'],
  'src/peers/proof.ts': ['node:crypto'],
  'src/protocol/scram.ts': ['node:crypto'],
  'src/server/spool-cipher.ts': ['node:crypto'],
  'src/records/gzip.ts': ['node:zlib'],
  'src/records/zstd.ts': ['node:zlib'],
  'client/base/stripped-property.ts': ['node:util'],
  'client/registry/later-fields.ts': ['node:util'],
  'client/table/snapshot-content.ts': ['node:string_decoder'],
  'client/table/table-model.ts': ['node:util'],
  'src/records/zstd-library.ts': ['node:fs'],
}

/** Where the process, the clock and the files of Node may be touched by name. */
const worldly = [
  // HTTP is built on node:http. In a simulation, src/testkit/simulate replaces the globals that it uses.
  'src/http',
  'src/registry',
  'src/console',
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

/** Every import from a different directory. */
const crossings = sources.flatMap((source) =>
  source.imports.flatMap((specifier) => {
    const target = targetOf(source, specifier)
    return target === null || directoryOf(target) === source.directory ? [] : { ...source, target }
  }),
)

function crossingsWith(isWrong: (crossing: (typeof crossings)[number]) => boolean): string[] {
  return crossings.filter(isWrong).map(({ path, target }) => `${path} imports ${target}`)
}

t.test('every directory is in one layer', async (t) => {
  t.strictSame([...new Set(sources.map(({ directory }) => directory))].sort(), layers.flat().sort())
})

t.test('a directory imports only from the layers below it', async (t) => {
  const layerOf = (path: string) => layers.findIndex((layer) => layer.includes(directoryOf(path)))
  t.strictSame(
    crossingsWith(({ path, target }) => layerOf(target) >= layerOf(path)),
    [],
  )
  t.strictSame(
    crossingsWith(({ directory, target }) => bundled[directory]?.test(target) === false),
    [],
  )
})

t.test(
  'the command line imports neither the HTTP service nor the test kit, except to run a cluster',
  async (t) => {
    const wrong = crossingsWith(
      ({ directory, target }) => directory === 'src/tools/cli' && /^src\/(http|testkit)\//.test(target),
    )
    t.strictSame(wrong, ['src/tools/cli/commands/run.ts imports src/testkit/embedded/embedded.ts'])
  },
)

t.test('src imports only the public entry points of the client, and its internal module', async (t) => {
  const boundary = [
    'client/client.ts',
    'client/avro/avro.ts',
    'client/protobuf/protobuf.ts',
    'client/json-schema/json-schema.ts',
    'client/internal.ts',
  ]
  t.strictSame(
    crossingsWith(({ target }) => target.startsWith('client/') && !boundary.includes(target)),
    [],
  )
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
  const entrances = ['src/http', 'src/registry', 'src/gateway']
  const harmless = [
    ...entrances,
    'src/notation',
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
  'the declarations of HTTP routes import only TypeBox, because the console uses their types',
  async (t) => {
    const imports = sources.flatMap(({ path, imports }) =>
      path.startsWith('src/http/routes/') ? imports : [],
    )
    t.strictSame(new Set(imports.filter((specifier) => !specifier.startsWith('./'))), new Set(['typebox']))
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
  // A thread's program has to receive its tasks.
  const isImpure = (path: string) => !pure.includes(directoryOf(path)) && path !== 'src/io/serve-thread.ts'
  t.strictSame(
    crossingsWith(({ directory, target }) => pure.includes(directory) && isImpure(target)),
    [],
  )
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
  const exempt = /^src\/(tools\/cli\/|console\/|base\/errors\.ts)/
  const wrong = sources.filter(({ path, code }) => !exempt.test(path) && /instanceof Error\b/.test(code))
  t.strictSame(
    wrong.map(({ path }) => path),
    [],
  )
})

t.test('the command line prints only through terminal.ts, which escapes each line', async (t) => {
  const files = sources.filter(({ path }) => /^src\/tools\/(?!cli\/terminal\.ts)/.test(path))
  const matching = (pattern: RegExp) => files.filter(({ code }) => pattern.test(code)).map(({ path }) => path)
  // The executables refuse an old Node, on which terminal.ts might not load.
  const executables = ['src/tools/cli/bundle-entry.ts', 'src/tools/cli/lograft.ts']
  t.same(matching(/\bstd(out|err)\.write\b|\bconsole\.(log|error)\b/), executables)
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
      .filter(({ path }) => path.startsWith('src/') && !path.startsWith('src/console'))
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
      /^(client\/kafkajs\/types\b|client\/kafkajs\b|client\b|src\/console\b)/.exec(path)?.[1] ?? 'src'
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
    const opensLogs = /^src\/(broker\/(replicas|upgrade)|tools\/recovery|tools\/backup\/restore)\//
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
