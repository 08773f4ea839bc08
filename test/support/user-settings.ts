import { homedir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const { GOENV, XDG_CONFIG_HOME = join(homedir(), '.config') } = process.env

/** Overrides of the environment that keep the commands of tests away from the developer's contexts and clusters. */
export const withoutUserSettings: NodeJS.ProcessEnv = {
  KAFKA_BROKERS: undefined,
  SCHEMA_REGISTRY_URL: undefined,
  LOGRAFT_CONTEXT: undefined,
  LOGRAFT_RUN_ADDRESSES: undefined,
  XDG_CONFIG_HOME: fileURLToPath(new URL('../../build/config-home', import.meta.url)),
  // Go keeps its settings, such as the location of its modules, in the directory that is replaced here.
  ...(process.platform === 'linux' && { GOENV: GOENV ?? join(XDG_CONFIG_HOME, 'go/env') }),
}
