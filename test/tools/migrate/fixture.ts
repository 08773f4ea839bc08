/** Runs migrations between the clusters of records/fixture.ts. */
import type { Test } from 'tap'
import { Cluster, commitOffsets, outsideGroup } from '../../../client/internal.ts'
import type { MigrationFinding } from '../../../src/tools/migrate/findings.ts'
import { Migration, type MigrationOptions } from '../../../src/tools/migrate/migration.ts'
import { NameSelection } from '../../../src/tools/migrate/selection.ts'
import { Side as MigrationSide } from '../../../src/tools/migrate/side.ts'
import { MigrationRefused, migrationSettings } from '../../../src/tools/migrate/target-state.ts'
import { first, type Side, type Sides } from './records/fixture.ts'

/** Returns connections to the target that name the migration. They are closed with the target's clients. */
export function migratingCluster({ source, target }: Sides, topics = new NameSelection()): Cluster {
  const cluster = new Cluster(migrationSettings(source.cluster.settings, target.cluster.settings, topics))
  target.cluster.scope.onCancel(() => cluster.close())
  return cluster
}

export function migrationOf({ source, target }: Sides, options: Partial<MigrationOptions> = {}): Migration {
  const { signal = new AbortController().signal } = options
  const sideOf = (name: 'source' | 'target', cluster: Cluster) =>
    new MigrationSide({ name, cluster, registry: null, signal, explain: ({ message }) => message })
  return new Migration({
    source: sideOf('source', source.cluster),
    target: sideOf('target', migratingCluster({ source, target }, options.topics)),
    topics: new NameSelection(),
    groups: new NameSelection(),
    copiesAcls: true,
    replicationFactor: undefined,
    followIntervalMs: undefined,
    report: async () => {},
    signal,
    ...options,
  })
}

export const textOf = (findings: readonly MigrationFinding[]): string =>
  findings.map(({ type, kind, name, message }) => `${type}: ${kind} ${name}: ${message}`).join('\n')

/** Runs the migration once, and resolves with a line for each note and problem. */
export const migrate = async (sides: Sides, options: Partial<MigrationOptions> = {}) =>
  textOf((await migrationOf(sides, options).copy()).findings)

/** Runs a migration that keeps copying from the source until the test ends. */
export function follow(t: Test, sides: Sides, options: Partial<MigrationOptions> = {}) {
  const controller = new AbortController()
  const reported: MigrationFinding[] = []
  const report = async (finding: MigrationFinding) => void reported.push(finding)
  const migration = migrationOf(sides, {
    followIntervalMs: 50,
    signal: controller.signal,
    report,
    ...options,
  })
  const ended = migration.follow().catch((error: unknown) => {
    controller.abort()
    if (error instanceof MigrationRefused) return error
    throw error
  })
  t.teardown(async () => {
    controller.abort()
    await ended
  })
  return { migration, ended, output: () => textOf(reported) }
}

export const commit = ({ cluster }: Pick<Side, 'cluster'>, group: string, offset: number) =>
  cluster.retry('commit', () => commitOffsets(cluster, outsideGroup(group), [{ ...first, offset }]))
