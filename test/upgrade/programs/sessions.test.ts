import t from 'tap'
import { root } from '../../runner/tiers.ts'
import { manualOf } from './manual.ts'
import { obstacleOf, sessionsOf } from './sessions.ts'

/** The commands of these guides need other machines, a second cluster or a failure. */
const procedures = ['docs/deployment.md', 'docs/migration.md', 'docs/operations.md', 'docs/recovery.md']

t.test('every guide with examples has a session, in which the next release will run it', async (t) => {
  const guides = manualOf(root).filter(({ path }) => !path.startsWith('docs/reference/'))
  const sessions = sessionsOf(root, guides)
  const withoutSession = guides
    .filter(({ blocks }) => blocks.some(({ code }) => obstacleOf(code) === undefined))
    .map(({ path }) => path)
    .filter((path) => !sessions.some(({ title }) => title.startsWith(path)))
  t.strictSame(withoutSession, procedures, 'a new guide needs a setup in sessions.ts')
})
