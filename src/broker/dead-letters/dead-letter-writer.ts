/**
 * Writes the dead letters of the share partitions that this broker leads. It keeps no queue: the failed records stay in
 * the state of their share partition, which calls again until they are written.
 * @source KIP-1191
 */
import { assert } from '../../base/assert.ts'
import { Refused } from '../../base/errors.ts'
import { type BrokerEvent, brokerEvent, type EventLevel, type EventName } from '../../base/event.ts'
import { type DeadLetterConfig, deadLetterTopicConfig } from '../../config/group-settings.ts'
import { EventLimiter } from '../../io/event-limiter.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import { Semaphore } from '../../io/waiting.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { deadLetterCalls } from '../../protocol/peer/dead-letter-calls.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { Controller } from '../controller/controller.ts'
import { defaultTopic } from '../controller/new-topic.ts'
import type { Partition } from '../partitions/partition.ts'
import { type ArchivingRange, lengthOfReason } from '../share/failed-records.ts'
import { type DeadLetter, type Omission, referenceBytes } from './dead-letter.ts'
import type { DeadLetterMetrics } from './dead-letter-metrics.ts'
import { appendLetters, type LetterAppenderOptions, type LetterRequest } from './letter-appender.ts'
import { type Original, readOriginals } from './original-reader.ts'
import { Outages } from './outages.ts'
import { consentConfig, targetFault } from './target-rules.ts'

export interface DeadLetterWriterOptions extends LetterAppenderOptions {
  readonly loopBudget: Pick<LoopBudget, 'isSpent' | 'nextTurn'>
  readonly calls: Pick<PeerCalls, 'call' | 'leaderOrSelf' | 'serve'>
  readonly controller: Pick<Controller, 'createTopic' | 'machineTopic'>
  readonly onEvent: (event: BrokerEvent) => void
}

export interface DeadLetterSource {
  readonly groupId: string
  readonly partition: Partition
}

/** What one write sends. */
interface Draft {
  readonly letters: DeadLetter[]
  readonly omissions: Omission[]
  /** The failed records below this offset need no further write. */
  endOffset: number
}

/** These bound the memory: a write holds its headers, `copiesBytes` of copies, and one more copy of any allowed size. */
const writesMax = 8
const headersBytes = 256 * 1024
const copiesBytes = 512 * 1024
/** A write that has been reading for this long sends what it has, so that others get their turn. */
const readingMsMax = 1000
/** How long a write may fail for a passing cause, such as an election, before the operator is told. */
const quietMs = 10_000

export class DeadLetterWriter {
  readonly #options: DeadLetterWriterOptions
  readonly #metrics: DeadLetterMetrics = { written: 0, omittedCopies: 0, failedWrites: 0 }
  /** Each share partition has at most one write, which bounds the waiters. */
  readonly #writes = new Semaphore(writesMax)
  readonly #events: EventLimiter<BrokerEvent>
  readonly #unwritable = new Outages()

  constructor(options: DeadLetterWriterOptions) {
    const { clock, calls, onEvent } = options
    this.#options = options
    this.#events = new EventLimiter({ clock, onEvent, countMax: 1, intervalMs: 60_000 })
    calls.serve(deadLetterCalls.appendWithReasons, (request) => appendLetters(options, request))
  }

  get metrics(): DeadLetterMetrics {
    return { ...this.#metrics }
  }

  /**
   * Makes one attempt for a prefix of the ascending ranges. Resolves with the offset before which all their dead letters
   * are committed.
   * @throws Refused, after which some may be committed nevertheless
   */
  async write(
    source: DeadLetterSource,
    config: DeadLetterConfig,
    failed: readonly ArchivingRange[],
  ): Promise<number> {
    if (source.partition.topic.name === config.topic) {
      const what = 'get no further dead letter, because the group would consume that too, without end'
      this.#report(
        'warn',
        'share.dead.letter.skipped',
        source,
        config,
        `${what}. Read '${config.topic}' with a different group`,
      )
      return (failed.at(-1)?.lastOffset ?? -1) + 1
    }
    try {
      const endOffset = await this.#writes.run(() => this.#write(source, config, failed))
      this.#unwritable.end(source)
      return endOffset
    } catch (error) {
      if (error instanceof Refused) this.#failed(source, config, error)
      throw error
    }
  }

  async #write(
    source: DeadLetterSource,
    config: DeadLetterConfig,
    failed: readonly ArchivingRange[],
  ): Promise<number> {
    const { groupId, partition } = source
    checkLeader(partition)
    const leaderEpoch = partition.replica.epoch
    const topic = await this.#targetTopic(config.topic)
    const origin = {
      groupId,
      topic: partition.topic.name,
      topicId: partition.topic.id,
      index: partition.index,
      leaderEpoch,
    }
    const references = lettersOf(failed, referenceBytes(origin))
    const { letters, omissions, endOffset }: Draft = config.copiesRecord
      ? await this.#withOriginals(source, references)
      : { letters: references, omissions: [], endOffset: (references.at(-1)?.offset ?? -1) + 1 }
    checkLeader(partition)
    if (letters.length === 0) return endOffset
    const target = { topicId: topic.id, index: partition.index % topic.placements.length }
    const response = await this.#send({ target, origin, letters })
    this.#metrics.written += letters.length
    for (const { offset, reason } of [...omissions, ...response.omissions]) {
      this.#metrics.omittedCopies++
      const what = `are not all copied to '${topic.name}'. The dead letter of offset ${offset} only names its record`
      this.#report('warn', 'share.dead.letter.incomplete', source, config, `${what}, because ${reason}`)
    }
    return endOffset
  }

  /** @throws Refused with the broker that the operator has to look at */
  async #send(request: LetterRequest) {
    const { calls } = this.#options
    const leader = calls.leaderOrSelf(request.target)
    try {
      return await calls.call(leader, deadLetterCalls.appendWithReasons, request)
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      throw new Refused(
        error.code,
        `partition ${request.target.index} on broker ${leader}: ${error.detail || error.code}`,
      )
    }
  }

  /** Finds the topic, or creates it if the cluster allows that. @throws Refused */
  async #targetTopic(name: string): Promise<Topic> {
    const { settings, image, controller } = this.#options
    const fault = targetFault(this.#options, name)
    if (fault !== null) throw new Refused('INVALID_CONFIG', fault)
    if (
      image.topics.byName(name) === undefined &&
      settings.get('errors.deadletterqueue.auto.create.topics.enable')
    ) {
      try {
        await controller.createTopic({
          ...defaultTopic(this.#options, name),
          configs: new Map([
            [consentConfig, 'true'],
            ['cleanup.policy', 'delete'],
          ]),
        })
      } catch (error) {
        if (!(error instanceof Refused && error.code === 'TOPIC_ALREADY_EXISTS')) throw error
      }
    }
    const topic = image.topics.byName(name)
    if (topic !== undefined) return topic
    throw new Refused(
      'INVALID_CONFIG',
      `the topic does not exist: run \`lograft topic create ${name} --config ${consentConfig}=true\``,
    )
  }

  /** Adds the originals to as many of the dead letters as one write may hold. @throws Refused */
  async #withOriginals(source: DeadLetterSource, letters: readonly DeadLetter[]): Promise<Draft> {
    const { clock, loopBudget } = this.#options
    const deadline = clock.monotonic() + readingMsMax
    const draft: Draft = { letters: [], omissions: [], endOffset: 0 }
    let totalBytes = copiesBytes
    let originals: Original[] = []
    for (const [at, letter] of letters.entries()) {
      if (originals.length === 0) {
        if (at > 0 && (totalBytes <= 0 || clock.monotonic() > deadline)) break
        if (loopBudget.isSpent) await loopBudget.nextTurn()
        const offsets = letters.slice(at).map(({ offset }) => offset)
        originals = await readOriginals(clock, source.partition, offsets, totalBytes)
      }
      const original = originals.shift()
      assert(original !== undefined, 'a read returns at least one original')
      if (original.type === 'unreadable') {
        if (at > 0) break
        throw new Refused(
          'KAFKA_STORAGE_ERROR',
          `offset ${letter.offset} is to be copied, but ${original.reason}`,
        )
      }
      draft.endOffset = letter.offset + 1
      if (original.type === 'found') {
        draft.letters.push({ ...letter, original: original.batch })
        totalBytes -= original.batch.length
      } else if (original.type !== 'control') {
        draft.letters.push(letter)
        draft.omissions.push({ offset: letter.offset, reason: original.reason })
      }
    }
    return draft
  }

  #failed(source: DeadLetterSource, config: DeadLetterConfig, { code, detail }: Refused): void {
    if (source.partition.refusal(-1) !== null) return
    this.#metrics.failedWrites++
    const failingMs = this.#unwritable.extend(source, this.#options.clock.monotonic())
    if (code !== 'INVALID_CONFIG' && failingMs < quietMs) return
    const what =
      `cannot be written to the dead-letter topic '${config.topic}': ${detail || code}. The broker keeps them and retries. ` +
      'Beyond 10,000 they count against share.partition.max.record.locks, at which the partition stops delivering new records to the group. ' +
      `To discard them instead, delete the group config ${deadLetterTopicConfig}`
    this.#report('error', 'share.dead.letter.failed', source, config, what)
  }

  #report<Level extends EventLevel>(
    level: Level,
    event: EventName<Level>,
    { groupId, partition }: DeadLetterSource,
    { topic }: DeadLetterConfig,
    what: string,
  ): void {
    const message = `failed records of share group '${groupId}' in ${partition.name} ${what}`
    this.#events.reportLimited(groupId, {
      ...brokerEvent(level, event, message),
      groupId,
      partition: partition.name,
      topic,
    })
  }
}

function checkLeader(partition: Partition): void {
  const code = partition.refusal(-1)
  if (code !== null) throw new Refused(code, `this broker no longer leads ${partition.name}`)
}

/** The first dead letters of the ranges, without originals. */
function lettersOf(failed: readonly ArchivingRange[], bytesEach: number): DeadLetter[] {
  const letters: DeadLetter[] = []
  let bytes = 0
  for (const { firstOffset, lastOffset, deliveryCount, isRejected, reason } of failed) {
    for (let offset = firstOffset; offset <= lastOffset; offset++) {
      if (bytes >= headersBytes) return letters
      letters.push({ offset, deliveryCount, isRejected, reason, original: null })
      // A character takes up to three bytes.
      bytes += bytesEach + 3 * lengthOfReason(reason)
    }
  }
  return letters
}
