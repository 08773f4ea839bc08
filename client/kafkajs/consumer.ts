/**
 * `kafka.consumer()`: subscriptions, and the life cycle around the runs in the group (membership.ts).
 *
 *     idle --run--> running --stop--> idle
 *                    ^   '--crash: stop, disconnect--> idle, or after a retriable error
 *                    '------------ a delay <-------------------'
 */
import { messageOf } from '../../src/base/errors.ts'
import type { Timer } from '../base/transport.ts'
import type { KnownStarts } from '../consumer/extension.ts'
import { describeGroups } from './admin-groups.ts'
import { PartitionAssigners } from './assigners.ts'
import { check, fieldsOf } from './error-mapping.ts'
import { consumerEvents } from './events.ts'
import type { FactoryArguments, MembershipLookup } from './kafka.ts'
import { Membership, toConsumerOptions } from './membership.ts'
import { type GroupPosition, parsePartition, toGroupPosition, toOffsetToCommit } from './offsets.ts'
import type { Ending } from './runner.ts'
import { Subscriptions } from './subscriptions.ts'
import type * as api from './types.ts'

/** The application's request to run. It outlasts crashes, until the application calls `stop`, or `run` again. */
interface Intent {
  readonly runConfig: api.ConsumerRunConfig
  readonly knownStarts: KnownStarts
  restart?: Timer
}

export function createConsumer(args: FactoryArguments<api.ConsumerConfig>): api.Consumer {
  const { config, session, cluster, memberships } = args
  const { groupId, heartbeatInterval = 3_000, sessionTimeout = 30_000 } = config
  const { events, calls } = session
  check(groupId, 'Invalid groupId: a consumer needs a non-empty string')
  check(
    !(Number(heartbeatInterval) >= Number(sessionTimeout)),
    `Invalid heartbeatInterval ${heartbeatInterval}: it must be below the sessionTimeout of ${sessionTimeout}`,
  )
  const usesAssigners =
    toConsumerOptions(config).assignors === undefined && config.groupProtocol !== 'consumer'
  check(
    usesAssigners || config.partitionAssigners === undefined,
    "partitionAssigners cannot be combined with assignors or with groupProtocol 'consumer'",
  )
  const logger = args.logger.namespace('Consumer')
  const assigners = (usesAssigners ? (config.partitionAssigners ?? [PartitionAssigners.roundRobin]) : []).map(
    (create) => create({ groupId, logger, cluster }),
  )
  const subscriptions = new Subscriptions(session, cluster)
  const everAssigned = new Set<string>()
  const rewinds = new Map<string, GroupPosition>()
  let intent: Intent | null = null
  /**
   * The runs that have not left the group, oldest first. There are several when `run` follows a `stop` that has not
   * completed, and each waits for the one before.
   */
  const runs: Membership[] = []
  /** Resolves when the runs that are ending have left the group. */
  let leaving: Promise<void> = Promise.resolve()

  const membershipIn: MembershipLookup = (group) => (group === groupId ? runs[0] : undefined)

  const isRunning = (): boolean => runs.some(({ ending }) => ending !== 'stopped')

  function latestRun(): Membership {
    const run = runs.at(-1)
    check(run, 'Consumer group was not initialized, consumer#run must be called first')
    return run
  }

  /** Resolves when the member has joined, or when its crash has been reported. */
  async function start(own: Intent): Promise<void> {
    logger.info('Starting', { groupId })
    let crashing: Promise<void> | undefined
    const onCrash = (error: unknown): void => {
      crashing ??= crash(own, error)
    }
    const started = new Membership({
      ...own,
      config,
      session,
      logger: args.logger,
      assigners,
      subscriptions,
      everAssigned,
      rewinds,
      onCrash,
    })
    runs.push(started)
    memberships.add(membershipIn)
    void Promise.all([leaving, calls.disconnecting]).then(() => started.run())
    await started.ready
    await crashing
  }

  async function crash(own: Intent, error: unknown): Promise<void> {
    const { name, message, stack, retryCount, retryTime = session.policy.delayMs(0) } = fieldsOf(error)
    logger.error(`Crash: ${name}: ${message}`, { groupId, retryCount, stack })
    await leaveAndDisconnect('crashed')
    const restart = (await wantsRestart(error)) && intent === own
    events.emit('CRASH', { error, groupId, restart })
    // A listener may have stopped the consumer.
    if (!restart || intent !== own) return
    logger.error(`Restarting the consumer in ${retryTime}ms`, { retryCount, retryTime, groupId })
    own.restart = session.transport.clock.setTimer(retryTime, () => void start(own))
  }

  async function wantsRestart(error: unknown): Promise<boolean> {
    if (
      fieldsOf(error).name !== 'KafkaJSNumberOfRetriesExceeded' &&
      fieldsOf(rootCause(error)).retriable !== true
    )
      return false
    try {
      const { restartOnFailure } = session.retryOptions
      return !restartOnFailure || Boolean(await restartOnFailure(error as Error))
    } catch (failure) {
      logger.error(`The consumer restarts, because restartOnFailure has failed: ${messageOf(failure)}`, {
        groupId,
      })
      return true
    }
  }

  function setIntent(next: Intent | null): void {
    intent?.restart?.cancel()
    intent = next
  }

  async function leave(ending: Ending): Promise<void> {
    const run = runs.at(-1)
    const wasActive = run?.ending === null
    run?.end(ending)
    if (wasActive) {
      leaving = Promise.all([leaving, run.leave()]).then(() => {
        runs.shift()
        if (runs.length === 0) memberships.delete(membershipIn)
        events.emit('STOP')
      })
    }
    await leaving
    logger.info('Stopped', { groupId })
  }

  function leaveAndDisconnect(ending: Ending): Promise<void> {
    const left = leave(ending)
    return calls.disconnect(async () => {
      await left
      await session.disconnect()
      events.emit('DISCONNECT')
    })
  }

  function setPaused(list: Parameters<api.Consumer['pause']>[0], isPaused: boolean): void {
    for (const item of list) {
      check(item?.topic, `Invalid topic ${item?.topic}`)
      const { partitions = [] } = item
      check(Array.isArray(partitions), `Invalid partitions ${partitions}: expected a list of numbers`)
      partitions.forEach(parsePartition)
      if (isPaused && partitions.some((partition) => typeof partition !== 'number'))
        logger.warn('As in kafkajs, pause ignores partitions that are not given as numbers', {
          topic: item.topic,
        })
    }
    latestRun().setPaused(list, isPaused)
  }

  return {
    async connect() {
      await calls.run(() => session.connect())
      events.emit('CONNECT')
    },
    disconnect() {
      setIntent(null)
      return leaveAndDisconnect('stopped')
    },
    async subscribe(subscription) {
      check(!isRunning(), 'Cannot subscribe to topic while consumer is running')
      await subscriptions.add(subscription)
    },
    stop() {
      setIntent(null)
      return leave('stopped')
    },
    async run(runConfig = {}) {
      if (isRunning()) return logger.warn('The consumer is already running', { groupId })
      const own = { runConfig, knownStarts: { offsets: null } }
      setIntent(own)
      await start(own)
    },
    async commitOffsets(offsets = []) {
      const parsed = offsets.map(toOffsetToCommit)
      // A handler that is still running belongs to an earlier run, because the next one waits for it. Its commit goes
      // through that run.
      await (runs.find(({ isHandling }) => isHandling) ?? latestRun()).commit(parsed)
    },
    seek({ topic, partition, offset }) {
      check(topic, `Invalid topic ${topic}`)
      const [index, position] = [parsePartition(partition), toGroupPosition(offset)]
      if (typeof partition === 'number') return latestRun().seek({ topic, partition }, position)
      // kafkajs ignores this seek, so it must not skip messages here.
      latestRun().rewind({ topic, partition: index }, position)
      logger.warn('A seek moves only backwards unless its partition is given as a number', {
        topic,
        partition: index,
      })
    },
    describeGroup: async () => (await describeGroups(session, [groupId])).groups[0] as api.GroupDescription,
    pause: (list = []) => setPaused(list, true),
    paused: () => runs.at(-1)?.paused ?? [],
    resume: (list = []) => setPaused(list, false),
    on: events.on,
    events: consumerEvents,
    logger: () => logger,
  }
}

function rootCause(error: unknown): unknown {
  const seen = new Set([error])
  for (const one of seen) if (fieldsOf(one).cause) seen.add(fieldsOf(one).cause)
  return [...seen].at(-1)
}
