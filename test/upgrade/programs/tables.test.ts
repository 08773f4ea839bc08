// @needs previous
// @release
/** The programs of earlier releases give the same results with their own release and with this one. */
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { release } from '../releases.ts'
import { importRelease, tablePrograms, tableReleases } from './table-programs.ts'

t.setTimeout(300_000)

for (const version of ['0.8', '0.9'] as const) {
  const commit = tableReleases[version]
  for (const isCurrent of [false, true]) {
    const skip = !isCurrent && release(commit).skip
    t.test(`the programs of ${version} with ${isCurrent ? 'this' : 'their'} release`, { skip }, async (t) => {
      const build = isCurrent ? { Client, startCluster } : await importRelease(commit)
      await using cluster = await build.startCluster()
      for (const [i, program] of tablePrograms[version].entries()) {
        const logged: string[] = []
        const log = (_: object, message: string): void => void logged.push(message)
        const logger = { debug() {}, info() {}, warn: log, error: log }
        const clients: Client[] = []
        const connect = (): Client => {
          const client = new build.Client({ bootstrap: cluster.bootstrap, logger })
          clients.push(client)
          return client
        }
        try {
          t.strictSame(await program.run(connect, `program-${i}`), program.result, program.title)
        } finally {
          await Promise.all(clients.map((client) => client.close()))
        }
        if (isCurrent && program.warning !== undefined) t.match(logged.join(), program.warning)
      }
    })
  }
}
