/** What the flags of several commands that read or write records have in common. */
import { Option } from 'commander'

export const positionHelp =
  'beginning, end, an OFFSET, an age such as 1h, or a TIMESTAMP (ISO date, or @ms since 1970)'
export const registryHelp =
  'the schema registry (default: SCHEMA_REGISTRY_URL, that of the context or --command-config, or http://127.0.0.1:8081 for the cluster at 127.0.0.1:9092)'

export function isolationOption(): Option {
  return new Option('--isolation <LEVEL>', 'with read_uncommitted, also read open and aborted transactions')
    .choices(['read_committed', 'read_uncommitted'])
    .default('read_committed')
}
