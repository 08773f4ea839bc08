/** Lists what the source has and a migration does not copy, and what the source hides from its user. */
import { noteOn, orProblem, type Remark, wholeCluster } from './findings.ts'
import { nullOn, type Side } from './side.ts'

/** Only a user who may describe all topics learns that a topic of this name does not exist. */
const absentTopic = 'lograft-migrate-probe'

/** @param hasTopicList whether the user has named the topics without patterns, so that hidden ones do not matter */
export async function findLeftBehind(source: Side, target: Side, hasTopicList: boolean): Promise<Remark[]> {
  const lists = [users(source, target), quotas(source, target), hasTopicList ? [] : hiddenTopics(source)]
  const results = await Promise.all(lists.map((list) => orProblem(wholeCluster, async () => list)))
  // A list that cannot be read is no difference between the clusters.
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
      side.call('Describe on the cluster to list the SCRAM users and all groups', (admin) =>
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

async function hiddenTopics(source: Side): Promise<Remark[]> {
  const right = "Describe on the topic '*' to see all topics"
  await nullOn(
    ['UNKNOWN_TOPIC_OR_PARTITION'],
    source.call(right, (admin) => admin.describeTopics([absentTopic])),
  )
  return []
}
