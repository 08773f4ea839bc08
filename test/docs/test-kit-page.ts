/** docs/reference/testing.md, generated from the TSDoc of the test kit's public types. */
import { declarationSection, declarationsOf } from './declarations.ts'

// biome-ignore format: one line per chapter
const chapters = {
  'Starting a cluster': ['ClusterOptions', 'TopicOptions'],
  'Using it': ['Cluster', 'RecordsOptions', 'TopicRecord', 'SettledOptions', 'TimeoutOptions', 'EmbeddedBroker', 'ClusterClock', 'Checkpoint'],
  'Injecting faults': ['Faults', 'Fault', 'RequestMatch', 'IsolateOptions', 'FillDiskOptions', 'RebalanceOptions'],
  'Security': ['SecurityOptions', 'AclRule', 'QuotaRule', 'ClientConfigOptions'],
}

export function testKitPage(): string {
  const declarations = declarationsOf('src/testkit/embedded/embedded.ts')
  const sections = Object.entries(chapters).map(
    ([title, names]) =>
      `## ${title}\n\n${names.map((name) => declarationSection(declarations, name)).join('\n\n')}`,
  )
  return `# Test kit reference

<!-- written by \`npm run docs\` from the comments in src/testkit/embedded; a test compares them -->

The options and methods of \`startCluster\` from \`lograft\`. [Brokers in your tests](../testing.md) is the guide.

${sections.join('\n\n')}
`
}
