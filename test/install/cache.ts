import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'

/** Where test/install/install.sh puts what the integration tests need. Checkouts share it. */
export const toolsDirectory =
  process.env.LOGRAFT_TEST_TOOLS ?? join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'lograft')

/** The reason for skipping a test. */
export const notInstalled = (what: string): string => `not installed: ${what} (npm run test:install)`

/** Where the npm packages of a part of install.sh are, and the `skip` option of a test that needs one. */
const packagesOf = (part: string, names: string) => ({
  modules: join(toolsDirectory, part, 'node_modules'),
  skip: !existsSync(join(toolsDirectory, part, 'installed-from')) && notInstalled(names),
})

export const smokeTools = packagesOf('smoke', 'jest, vitest and axe-core')
export const programTools = packagesOf('programs', 'the packages that simulate is compared on')
export const recipeTools = packagesOf('recipes', "pg, PGlite and AWS's signer")
