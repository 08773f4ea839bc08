/** Makes the changes of a validated plan. Nothing is undone after a failure, because a second run makes the rest. */
import { type Admin, KafkaError } from '../../../client/client.ts'
import { type Cluster, mapConcurrently } from '../../../client/internal.ts'
import { count, named } from '../../base/wording.ts'
import { OperationFailed } from '../errors.ts'
import { DeclarationError } from './declaration-error.ts'
import { type ApplyPlan, type ApplyTarget, encodedSeedsOf, type TopicPlan } from './plan.ts'
import { alterGroup, withGroupDifference } from './queue-group.ts'
import { changeSchemas, planSchemas, seedSchemasOf } from './schema-plan.ts'
import { produceSeeds, seedProducerOptions } from './seed-records.ts'
import { changeTopic } from './topic-changes.ts'
import { becomesQueue, changesGroup, differenceOf, isChange } from './topic-difference.ts'
import { readTopicStates } from './topic-states.ts'

/** How long the brokers may take to describe a change. Kafka's do so only some time after the response. */
const settleMs = 10_000
const settlePollMs = 100

export const changeCount = ({ schemas, topics }: ApplyPlan): number =>
  schemas.changes.length + topics.filter(isChange).length

/** @throws OperationFailed that says how far it got */
export async function executePlan(
  { client, registry }: ApplyTarget,
  plan: ApplyPlan,
  onCreated?: (topic: string) => void,
): Promise<void> {
  const admin = client.admin()
  const isFirstStart = plan.options.start === 'first'
  const getsSeeds = ({ state }: TopicPlan): boolean => state === null || isFirstStart
  const changed = plan.topics.filter((topic) => isChange(topic) || getsSeeds(topic))
  const unseeded = new Set<string>()
  let done = 0
  try {
    let { schemas } = plan
    if (registry !== null && schemas.changes.length > 0) {
      await changeSchemas(registry, schemas, () => done++)
      // The records need the ids that the schemas have just got.
      schemas = await planSchemas(registry, plan.declaration.schemas)
    }
    const codecs = await seedSchemasOf(schemas, changed.filter(getsSeeds))
    const producer = client.producer({ ...seedProducerOptions, createTopics: false })
    const change = async (topic: TopicPlan): Promise<void> => {
      const seeds = getsSeeds(topic) ? encodedSeedsOf(topic.declared, codecs) : []
      const isCreated = (await changeTopic(admin, topic, { ...plan.options, validateOnly: false })) !== null
      if (isCreated) onCreated?.(topic.declared.name)
      unseeded.add(topic.declared.name)
      if (isCreated || isFirstStart) await produceSeeds(producer, seeds)
      unseeded.delete(topic.declared.name)
      // This creates the group itself, so that its jobs are counted before the first worker runs.
      if (becomesQueue(topic)) {
        await admin.createQueue(topic.declared.name)
        await alterGroup(admin, topic, { validateOnly: false })
      }
      done++
    }
    // Queues come last, because each creates its dead-letter topic unless the file has done so.
    await mapConcurrently(
      changed.filter((topic) => !changesGroup(topic)),
      change,
    )
    await mapConcurrently(changed.filter(changesGroup), change)
  } catch (error) {
    if (!(error instanceof DeclarationError || error instanceof KafkaError)) throw error
    throw new OperationFailed(
      [
        error.message,
        `${done} of ${count(changeCount(plan), 'change')} completed; run the command again to make the rest`,
        ...(unseeded.size > 0
          ? [`first delete ${named('topic', [...unseeded])}, whose records were not all written`]
          : []),
      ],
      { cause: error },
    )
  }
  if (plan.options.start === undefined)
    await admin.withCluster(
      (cluster) => awaitVisible(admin, cluster, changed, plan.options.prunes),
      'describeTopics',
    )
}

/** Waits until the cluster shows the changes, so that a check right afterwards finds no drift. */
async function awaitVisible(
  admin: Admin,
  { clock, scope }: Cluster,
  topics: readonly TopicPlan[],
  prunes: boolean,
): Promise<void> {
  const deadline = clock.monotonic() + settleMs
  let left = topics.map(({ declared }) => declared)
  for (;;) {
    const states = await readTopicStates(
      admin,
      left.map(({ name }) => name),
    )
    const differences = left.flatMap((declared) => {
      const state = states.get(declared.name) ?? null
      // A user may be allowed to create a topic, but not to describe it.
      return state instanceof KafkaError ? [] : differenceOf(declared, state, prunes)
    })
    const withGroups = await mapConcurrently(differences, (one) => withGroupDifference(admin, one, prunes))
    left = withGroups.filter(isChange).map(({ declared }) => declared)
    if (left.length === 0) return
    if (clock.monotonic() > deadline)
      throw new OperationFailed(
        `the cluster has accepted all changes, but still differs from the file in ${count(left.length, 'topic')}: --check shows how`,
      )
    await scope.sleep(settlePollMs)
  }
}
