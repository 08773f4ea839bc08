/** Lists the resources of the source that a migration does not copy, such as broker settings, users and quotas. */
import { findDifferingDefaults } from './defaults.ts'
import { noteOn, orProblem, type Remark, wholeCluster } from './findings.ts'
import { nullOn, type Side } from './side.ts'

/** Uses separate connections to the source, because an unanswered request would block the requests queued after it. */
export async function findLeftBehind(source: Side, target: Side): Promise<Remark[]> {
  const results = await source.withOwnConnections((own) =>
    Promise.all(
      [findDifferingDefaults, users, quotas].map((list) =>
        orProblem<Remark>(wholeCluster, () => list(own, target)),
      ),
    ),
  )
  // If these cannot be listed, report a note instead of a problem: the clusters may still match.
  return results
    .flat()
    .map((one) =>
      one.type === 'problem' ? noteOn(one, `not everything could be listed: ${one.message}`) : one,
    )
}

async function users(source: Side, target: Side): Promise<Remark[]> {
  const of = async (side: Side) =>
    (await nullOn(
      ['UNSUPPORTED_VERSION'],
      side.call('Describe on the cluster to list the SCRAM users', (admin) =>
        admin.describeUserScramCredentials(),
      ),
    )) ?? []
  const inSource = await of(source)
  const present = new Set(inSource.length === 0 ? [] : (await of(target)).map(({ user }) => user))
  return inSource
    .filter(({ user }) => !present.has(user))
    .map(({ user }) =>
      noteOn({ kind: 'user', name: user }, 'its password cannot be read: create it with lograft user'),
    )
}

async function quotas(source: Side, target: Side): Promise<Remark[]> {
  const of = async (side: Side) => {
    const found = await nullOn(
      ['UNSUPPORTED_VERSION'],
      side.call('DescribeConfigs on the cluster to list the quotas', (admin) => admin.describeClientQuotas()),
    )
    return new Map(found?.map(({ entity, quotas }) => [pairsOf(entity), pairsOf(quotas)]))
  }
  const inSource = await of(source)
  const present = inSource.size === 0 ? inSource : await of(target)
  return [...inSource]
    .filter(([name]) => !present.has(name))
    .map(([name, limits]) =>
      noteOn(
        { kind: 'quota', name },
        `${limits} is not copied, because a quota holds for each broker: set it with lograft quota`,
      ),
    )
}

const pairsOf = (values: object): string =>
  Object.entries(values)
    .map(([name, value]) => `${name}=${value ?? '<default>'}`)
    .join(' ')
