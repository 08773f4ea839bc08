/** What a test process gets, whether test/run.ts or `npx tap` starts it. */
import { join } from 'node:path'
import { withoutUserSettings } from '../support/user-settings.ts'
import { root } from './tiers.ts'

/** A file gets more time with `t.setTimeout` at its top level. */
export const defaultTimeoutMs = 300_000

export const environment: NodeJS.ProcessEnv = {
  // Processes are started from the bundle: what users get is what is tested.
  LOGRAFT_EXECUTABLE: join(root, 'build/bundle/cli/lograft.js'),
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
