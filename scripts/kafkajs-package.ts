/**
 * Writes build/kafkajs, the package lograft-kafkajs: the adapter of client/kafkajs as one CommonJS bundle, and small
 * modules at the paths where programs and tracers expect the modules of kafkajs.
 */
import { join, posix } from 'node:path'
import { build, type Plugin } from 'esbuild'
import * as errors from '../client/kafkajs/errors.ts'
import { createPackage, forNode, root, write } from './packages.ts'

const output = join(root, 'build/kafkajs')

const manifest = {
  name: 'lograft-kafkajs',
  // Tracers patch only versions of kafkajs that they know, and peer dependencies ask for ^2.
  version: '2.3.0',
  description: "A drop-in replacement for kafkajs on lograft's client, for any Kafka",
  keywords: ['kafka', 'kafkajs', 'kafka-client', 'nestjs'],
  type: 'commonjs',
  main: 'index.js',
  types: 'types/index.d.ts',
}

/** What each module exports, by its path below src. */
const modules = {
  // The factories pass through `require`, where tracers wrap them.
  index:
    "adapter.defineKafka({ producer: require('./producer'), consumer: require('./consumer'), admin: require('./admin') })",
  'producer/index': 'adapter.createProducer',
  'consumer/index': 'adapter.createConsumer',
  'admin/index': 'adapter.createAdmin',
  constants: named({
    EARLIEST_OFFSET: 'adapter.specialOffsets.EARLIEST_OFFSET',
    LATEST_OFFSET: 'adapter.specialOffsets.LATEST_OFFSET',
  }),
  errors: named({
    ...from('adapter.errors', Object.keys(errors)),
    ...from('adapter', ['isRebalancing', 'isKafkaJSError']),
  }),
  'admin/instrumentationEvents': named({ events: 'adapter.adminEvents' }),
  'consumer/instrumentationEvents': named({ events: 'adapter.consumerEvents' }),
  'producer/instrumentationEvents': named({ events: 'adapter.producerEvents' }),
  'consumer/assignerProtocol': named(
    from('adapter.AssignerProtocol', ['MemberMetadata', 'MemberAssignment']),
  ),
  'consumer/assigners/index': named(from('adapter.PartitionAssigners', ['roundRobin'])),
  'consumer/assigners/roundRobinAssigner/index': 'adapter.PartitionAssigners.roundRobin',
  'producer/partitioners/index': named(
    from('adapter.Partitioners', ['DefaultPartitioner', 'LegacyPartitioner', 'JavaCompatiblePartitioner']),
  ),
  'producer/partitioners/default/index': 'adapter.Partitioners.DefaultPartitioner',
  'producer/partitioners/legacy/index': 'adapter.Partitioners.LegacyPartitioner',
  'producer/partitioners/default/murmur2': 'adapter.keyHashes.default',
  'producer/partitioners/legacy/murmur2': 'adapter.keyHashes.legacy',
  'network/socketFactory': '() => adapter.defaultSocketFactory',
  // Many services patch this class to stop the busy timer of kafkajs. They still load, and the patch has no effect.
  'network/requestQueue/index':
    'class RequestQueue { scheduleCheckPendingRequests() {} checkPendingRequests() {} }',
  'loggers/index': named({ LEVELS: 'adapter.logLevel', createLogger: 'adapter.createLogger' }),
  'loggers/console': 'adapter.consoleLogCreator',
  'protocol/error': named(from('adapter', ['createErrorFromCode'])),
  'protocol/message/compression/index': named({
    Types: 'adapter.CompressionTypes',
    Codecs: 'adapter.CompressionCodecs',
  }),
  'protocol/aclOperationTypes': 'adapter.AclOperationTypes',
  'protocol/aclPermissionTypes': 'adapter.AclPermissionTypes',
  'protocol/aclResourceTypes': 'adapter.AclResourceTypes',
  'protocol/configResourceTypes': 'adapter.ConfigResourceTypes',
  'protocol/configSource': 'adapter.ConfigSource',
  'protocol/resourcePatternTypes': 'adapter.ResourcePatternTypes',
}

const main = named({
  Kafka: "require('./src')",
  ...from('adapter', [
    'PartitionAssigners',
    'AssignerProtocol',
    'Partitioners',
    'logLevel',
    'CompressionTypes',
    'CompressionCodecs',
    'ConfigResourceTypes',
    'AclResourceTypes',
    'AclOperationTypes',
    'AclPermissionTypes',
    'ResourcePatternTypes',
    'ConfigSource',
  ]),
  ...from('adapter.errors', Object.keys(errors)),
})

function from(object: string, names: readonly string[]): Record<string, string> {
  return Object.fromEntries(names.map((name) => [name, `${object}.${name}`]))
}

/** One assignment for each name, which is how Node finds the named exports of CommonJS for `import`. */
function named(exports: Record<string, string>): string[] {
  return Object.entries(exports).map(([name, value]) => `exports.${name} = ${value}`)
}

function writeModule(path: string, exports: string | readonly string[]): void {
  const adapter = `./${posix.relative(posix.dirname(path), 'lib/adapter.js')}`
  const lines = typeof exports === 'string' ? [`module.exports = ${exports}`] : exports
  write(
    join(output, path),
    ["'use strict'", `const adapter = require('${adapter}')`, ...lines, ''].join('\n'),
  )
}

/** The package loads no native code, even where some is installed. */
const selfContained: Plugin = {
  name: 'self-contained',
  setup(bundler) {
    bundler.onLoad({ filter: /base[/\\]native\.ts$/ }, () => ({
      contents: 'export const loadNative = () => null, runtimeRequire = null',
    }))
  },
}

createPackage(output, manifest, {
  'client/kafkajs/types.ts': 'types/index.d.ts',
  'docs/kafkajs.md': 'README.md',
  'docs/reference/kafkajs-differences.md': 'reference/kafkajs-differences.md',
})
await build({
  ...forNode,
  entryPoints: {
    adapter: 'client/kafkajs/adapter.ts',
    'compression-thread': 'client/base/compression-thread.ts',
  },
  outdir: join(output, 'lib'),
  format: 'cjs',
  sourcemap: false,
  define: { 'import.meta.url': 'undefined' },
  plugins: [selfContained],
})
for (const [path, exports] of Object.entries(modules)) writeModule(`src/${path}.js`, exports)
writeModule('index.js', main)
