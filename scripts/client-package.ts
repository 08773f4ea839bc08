/**
 * Writes build/lograft-client, the package of the client alone. It has lograft's layout, so commonjs.ts completes it.
 * An argument names a different parent directory than build.
 */
import { execFileSync } from 'node:child_process'
import { join, posix, relative } from 'node:path'
import { build } from 'esbuild'
import { createPackage, forNode, manifestOf, root, write } from './packages.ts'

const name = 'lograft-client'
const output = join(process.argv[2] ?? join(root, 'build'), name)
const lograft = manifestOf(root)

/** `lograft/client/avro` becomes `lograft-client/avro`. */
const entryPoints = Object.entries(lograft.exports).flatMap(([path, entry]) => {
  if (typeof entry === 'string' || !path.startsWith('./client')) return []
  const file = posix.basename(entry.default)
  const bundled = `./build/bundle/${file}`
  return {
    path: path.replace('./client', '.'),
    source: entry.types.default.replace('build/commonjs/types/', '').replace(/\.d\.ts$/, '.ts'),
    conditions: {
      types: entry.types,
      'module-sync': bundled,
      module: bundled,
      require: `./build/commonjs/${file}`,
      default: bundled,
    },
  }
})
const main = entryPoints.find(({ path }) => path === '.')
const subpaths = entryPoints.filter((entry) => entry !== main)

/** Any version is accepted, or npm would refuse a project that has a different one and does not even use its serde. */
const peers = ['@opentelemetry/api', 'ajv', 'avsc', 'protobufjs']

const manifest = {
  name,
  version: lograft.version,
  description: "lograft's client for any Kafka, without the broker and without dependencies",
  keywords: ['kafka', 'kafka-client', 'schema-registry'],
  type: 'module',
  main: main?.conditions.require,
  types: main?.conditions.types.default,
  typesVersions: {
    '*': Object.fromEntries(
      subpaths.map(({ path, conditions }) => [posix.normalize(path), [conditions.types.default]]),
    ),
  },
  exports: {
    ...Object.fromEntries(entryPoints.map(({ path, conditions }) => [path, conditions])),
    './package.json': './package.json',
  },
  peerDependencies: Object.fromEntries(peers.map((peer) => [peer, '*'])),
  peerDependenciesMeta: Object.fromEntries(peers.map((peer) => [peer, { optional: true }])),
}

const { outputFiles } = await build({
  ...forNode,
  entryPoints: entryPoints.map(({ source }) => source),
  // All files share one directory, because the client looks for the compression thread next to its own file.
  entryNames: '[name]',
  // The files are built for the checkout and written to the package, so that their maps name paths inside it.
  outdir: 'build/bundle',
  write: false,
  splitting: true,
  format: 'esm',
})
createPackage(output, manifest, { 'docs/client-package.md': 'README.md' })
for (const { path, contents } of outputFiles) write(join(output, relative(root, path)), contents)
execFileSync(process.execPath, [join(root, 'scripts/commonjs.ts'), output], { stdio: 'inherit' })
