/** The environment of the processes that test/run.ts starts. */
import { join } from 'node:path'
import { withoutUserSettings } from '../support/user-settings.ts'
import { root } from './tiers.ts'

/** A file gets more time with `t.setTimeout` at its top level. */
export const defaultTimeoutMs = 300_000

export const environment: NodeJS.ProcessEnv = {
  // The cache saves stripping the types in every process. Node checks each entry against the content of its source.
  NODE_COMPILE_CACHE: join(root, 'build/compile-cache'),
  ...process.env,
  ...withoutUserSettings,
  // A test that lacks AWS credentials must fail, and not ask the machine's metadata service for them.
  AWS_EC2_METADATA_DISABLED: 'true',
  TAP: '1',
  TAP_TIMEOUT: `${defaultTimeoutMs / 1000}`,
  // Node reads these certificates when a process is launched (nodejs.org/api/cli.html#node_extra_ca_certsfile),
  // which can take longer than the rest of the start. Tests of TLS bring their own.
  NODE_EXTRA_CA_CERTS: undefined,
}
