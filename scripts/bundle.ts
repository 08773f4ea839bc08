/**
 * Writes build/bundle and build/kafkajs. The bundle has the command, the package's entry points, the programs of worker
 * threads and the console. A bundle starts faster than a thousand modules.
 */
import { rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build, type Plugin } from 'esbuild'
import { bundleConsole } from './console.ts'
import { directImports } from './direct-imports.ts'
import { licensesOf } from './licenses.ts'
import { buildStamp, forNode, root, write } from './packages.ts'

/** Each lies one directory below the bundle, as the chunks do, so that relative paths mean the same in all of them. */
const entryPoints = {
  'cli/lograft': 'src/tools/cli/bundle-entry',
  'embedded/embedded': 'src/testkit/embedded/embedded',
  'testing/testing': 'src/testkit/simulate/testing',
  'client/client': 'client/client',
  'client/avro': 'client/avro/avro',
  'client/protobuf': 'client/protobuf/protobuf',
  'client/json-schema': 'client/json-schema/json-schema',
  'chunks/compression-thread': 'client/base/compression-thread',
}

/** These keep their path below src, by which `WorkerThread` and the supervisor find them. */
const threadPrograms = [
  'io/call-thread',
  'io/prefetch-thread',
  'records/recompression-thread',
  'records/validation-thread',
  'remote/stores/directory-thread',
  'remote/stores/s3/md5-thread',
  'registry/schema-thread',
  'tools/cli/bench/sleeper-thread',
  'tools/cli/start/host-broker',
  'http/records/worker/record-thread',
]

/** Leaves out the other commands, which `lograft start` never loads. */
const onlyStart: Plugin = {
  name: 'only-start',
  setup: (bundler) =>
    bundler.onLoad({ filter: /[\\/]src[\\/]tools[\\/]cli[\\/]commands[\\/]/ }, ({ path }) =>
      basename(path) === 'start.ts' ? undefined : { contents: '', loader: 'empty' },
    ),
}

/**
 * Only `simulate` uses the two parsers, which does not justify a dependency. jest could not load the decoder or TypeBox,
 * which are ES modules, and loading TypeBox's 700 files would stall a broker at its first HTTP request.
 */
const inlinePackages: Plugin = {
  name: 'inline-packages',
  setup: (bundler) =>
    bundler.onResolve(
      { filter: /^(acorn|cjs-module-lexer|@exodus\/bytes\/.+|typebox(\/.+)?)$/ },
      ({ path }) => ({
        path: fileURLToPath(import.meta.resolve(path)),
      }),
    ),
}

const startedMs = Date.now()
const output = join(root, 'build/bundle')
await rm(buildStamp, { force: true })
await rm(output, { recursive: true, force: true })
const webConsole = bundleConsole()
for (const [name, content] of webConsole.files) write(join(output, 'console', name), content)
const [entries] = await Promise.all([
  build({
    ...forNode,
    entryPoints: [
      ...Object.entries(entryPoints).map(([out, source]) => ({ in: `${source}.ts`, out })),
      ...threadPrograms.map((path) => ({ in: `src/${path}.ts`, out: path })),
    ],
    outdir: 'build/bundle',
    chunkNames: 'chunks/[name]-[hash]',
    plugins: [inlinePackages, directImports],
    metafile: true,
    splitting: true,
    format: 'esm',
  }),
  // The script of `lograft start`: the whole broker as one function, in the form that src/io/code-cache.ts loads.
  build({
    ...forNode,
    entryPoints: ['src/tools/cli/program.ts'],
    outfile: 'build/bundle/chunks/start-script.js',
    plugins: [onlyStart, inlinePackages, directImports],
    format: 'cjs',
    // The command maps its stack traces to the sources, so nobody reads this copy.
    minifyWhitespace: true,
    lineLimit: 200,
    // Node has no stable import() for a script of node:vm.
    supported: { 'dynamic-import': false },
    define: { 'import.meta.url': 'importMetaUrl' },
    banner: { js: '(function (module, require, importMetaUrl) { "use strict";' },
    footer: { js: '})' },
  }),
  import('./kafkajs-package.ts'),
])
const licenses = [webConsole, entries].map(({ metafile }) => licensesOf(metafile, root))
write(join(output, 'LICENSES.txt'), licenses.join('\n---\n\n'))
write(buildStamp, `${startedMs}`)
