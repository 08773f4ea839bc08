/** Runs the manual and the examples of a release against this build. Only their ports, hosts and directories change. */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { quote, runPage } from '../../docs/page-shell.ts'
import { smokeTools } from '../../install/cache.ts'
import { writeFiles } from '../../package/installed.ts'
import { root } from '../../runner/tiers.ts'
import { temporaryDirectory } from '../../security/tls/fixture.ts'
import { freePortsAt } from '../../support/ports.ts'
import { missing } from '../../wire/clients.ts'
import type { Release } from '../releases.ts'
import { manualOf } from './manual.ts'
import { obstacleOf, type Session, sessionsOf, shell } from './sessions.ts'

/**
 * Shell functions for the manual's examples. `serve` starts a broker in place of the previous one. That broker
 * advertises its remapped port, for clients that do not run on Node. `serve_cluster` starts `lograft dev` instead.
 * `follow` runs a command that may never exit, and stops it after two seconds.
 */
const functions = `
stop_serving() { if [ -n "$served" ]; then kill $served; wait $served; served=; fi; }
serve() {
  stop_serving
  "$@" --advertised 127.0.0.1:9092 & served=$!
  until curl -fso /dev/null 127.0.0.1:8081/health/ready; do kill -0 $served; sleep 0.2; done
}
serve_cluster() {
  stop_serving
  "$@" --json > cluster.log & served=$!
  until grep -qs '"ready"' cluster.log; do kill -0 $served; sleep 0.2; done
}
follow() { timeout 2 "$@" || [ $? = 124 ]; }`

/** @param isDeferred chooses the sessions that a test of the release tier runs instead */
export function runManual(
  t: Test,
  release: Release,
  isDeferred: (session: Session) => boolean = () => false,
): void {
  const pages = release.skip ? [] : manualOf(release.directory)
  const sessions = sessionsOf(release.directory, pages)
  runSessions(
    t,
    release,
    sessions.filter((session) => !isDeferred(session)),
  )

  const all = pages.flatMap(({ blocks }) => blocks)
  const deferred = new Set(sessions.filter(isDeferred).flatMap(({ blocks }) => blocks))
  const left = all.filter((block) => !sessions.some(({ blocks }) => blocks.includes(block)))
  t.test(
    `${all.length - left.length} of ${all.length} blocks run, ${deferred.size} of them in a slower test; ${left.length} do not run`,
    { skip: release.skip },
    async (t) => {
      for (const { place, code } of left)
        t.comment(`${place} ${obstacleOf(code) ?? 'needs a setup that its page does not show'}`)
      t.ok(left.length < all.length / 2, 'most of the manual runs')
    },
  )
}

export function runSessions(t: Test, release: Release, sessions: readonly Session[]): void {
  const skip = release.skip || smokeTools.skip || missing('kcat')
  if (skip) {
    t.test(`the manual of ${release.commit} runs`, { skip }, async () => {})
    return
  }
  const application = install()
  // Most sessions wait for elections, rebalances or retention. They share the cores, so their timeout is generous.
  t.jobs = 4
  for (const session of sessions)
    t.test(`${release.commit}: ${session.title}`, { timeout: 600_000 }, (t) =>
      runSession(t, application, session),
    )
}

/** Returns a directory in which this build is installed as it is packed. All other packages are those of the checkout, or of the part `smoke`. */
function install(): string {
  const directory = temporaryDirectory()
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'))
  const lograft = join(directory, 'application/node_modules/lograft')
  for (const path of ['package.json', 'build/bundle'])
    cpSync(join(root, path), join(lograft, path), { recursive: true, preserveTimestamps: true })
  execFileSync(process.execPath, [join(root, 'scripts/commonjs.ts'), lograft])
  // The previous manual uses an SDK of OpenTelemetry that needs an older API than the checkout has.
  for (const name of ['jest', 'vitest', '@opentelemetry'])
    symlinkSync(join(smokeTools.modules, name), join(lograft, '..', name))
  return join(directory, 'application')
}

/** The manual's ports are 808N, and 9N81, 9N92 and 9N93 for broker N. */
const portPattern = /\b(?:9(?=(?:[0-3]|\$\{\w\})(?:81|92|93)\b)|8(?=08(?:[1-4]|\$n)\b))/g
/** The ports for HTTP, Kafka and peers of up to four brokers on one host. */
const defaultPorts = [8081, 9092, 10_092].flatMap((port) => [port, port + 1, port + 2, port + 3])
const offsetOf = (port: number): number => (port % 1000) + (port > 10_000 ? 500 : 0)
const offsets = [...defaultPorts.map(offsetOf), ...[100, 200, 300].flatMap((n) => [n + 81, n + 92, n + 93])]
/** Reserved ranges of ports that no session is using, as thousands. */
const idleRanges: number[] = []

/** A range that holds default ports would have its own ports moved again. */
async function reserveRange(): Promise<number> {
  const thousands = await freePortsAt(offsets)
  return defaultPorts.some((port) => Math.floor(port / 1000) === thousands) ? await reserveRange() : thousands
}

async function runSession(t: Test, application: string, { files, script }: Session): Promise<void> {
  const thousands = idleRanges.pop() ?? (await reserveRange())
  const ports = Object.fromEntries(defaultPorts.map((port) => [port, thousands * 1000 + offsetOf(port)]))
  const cwd = mkdtempSync(join(application, 'project-'))
  writeFiles(cwd, { 'package.json': '{}', ...files })
  const prelude = shell(`cd ${quote(cwd)}
export PATH=${quote(join(root, 'node_modules/.bin'))}:${quote(join(smokeTools.modules, '.bin'))}:"$PATH" XDG_CONFIG_HOME="$PWD/config" TMPDIR=${quote(application)} no_proxy='*'
export MANUAL_PORTS='${JSON.stringify(ports)}' NODE_OPTIONS=--import=${quote(new URL('default-ports.ts', import.meta.url).href)}`)
  const local = (shell(functions) + script)
    .replace(/\b(broker-1|staging)(?=:\d)/g, '127.0.0.1')
    .replaceAll(' /backups/', ' backups/')
    .replace(portPattern, String(thousands))
  const executable = join(application, 'node_modules/lograft/build/bundle/cli/lograft.js')
  // The package is installed already, and the real npx would search the registry.
  const programs = { lograft: `node ${quote(executable)} "$@"`, npm: 'true', npx: '"$@"' }
  await runPage(t, prelude + local, programs, 60_000)
  if (t.passing()) idleRanges.push(thousands)
}
