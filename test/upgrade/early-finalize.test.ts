// @needs previous
import t from 'tap'
import { until } from '../support/until.ts'
import { lograft } from '../tools/cli/executable.ts'
import { builds, ReleaseCluster } from './release-cluster.ts'
import { previousRelease } from './releases.ts'

t.setTimeout(300_000)

t.test(
  'cluster upgrade and its dry run fail until every broker runs this release',
  { skip: previousRelease.skip },
  async (t) => {
    const cluster = await new ReleaseCluster(builds.previous).launch(t)
    const upgrade = (...flags: string[]) =>
      lograft(['cluster', 'upgrade', '--bootstrap', cluster.bootstrap, ...flags])
    for (const flags of [['--dry-run'], ['--dry-run', '--json'], []])
      t.match(await upgrade(...flags), { code: 1, stderr: /the controller runs an earlier release/ })
    const check = () => lograft(['cluster', 'status', '--check', '--bootstrap', cluster.bootstrap])
    for (const node of cluster.nodes) {
      await until('the status check passes', async () => (await check()).code === 0)
      await cluster.restart(node, builds.current)
    }
    t.match(await upgrade('--dry-run'), { code: 0 })
  },
)
