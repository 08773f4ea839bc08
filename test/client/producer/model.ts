/**
 * Explores every interleaving of the real sequencer with a model of a broker, up to a number of faults. It reports:
 *
 *     lost         an acknowledged record is not at its offset
 *     duplicate    a record is stored twice
 *     order        a record is stored after a later one
 *     untruthful   a record that was reported as not stored is stored
 *     needless     a record has failed although every fault was one that a retry overcomes
 *     stuck        a record never gets an outcome
 *     epoch        an epoch does not fit into the protocol's 16 bits
 */
import assert from 'node:assert'
import { createHash } from 'node:crypto'
import { BrokerRefused } from '../../../client/base/errors.ts'
import { failureOf } from '../../../client/producer/produce-request.ts'
import type { ProducerIdAndEpoch, SequencedBatch, Sequencer } from '../../../client/producer/sequencer.ts'
import { type ErrorName, errorTable } from '../../../src/base/error-codes.ts'

export interface Scenario {
  /** The sizes of the records of each batch. A round, or transaction, begins when the one before it has ended. */
  readonly rounds: readonly (readonly (readonly number[])[])[]
  readonly faults: number
  readonly epoch?: number
  /** When the coordinator raises the epoch of a transactional producer. */
  readonly bumps?: 'always' | 'afterAbort' | 'never'
}

/** Records are numbered in the order of their sends. */
interface Batch extends SequencedBatch {
  readonly first: number
}

type Request = ProducerIdAndEpoch & Pick<Batch, 'first' | 'count' | 'sequence'>
/** A base offset or an error. */
type Response = number | ErrorName

interface ProducerState {
  readonly epoch: number
  readonly recent: readonly { sequence: number; count: number; offset: number }[]
}

/** The errors that a producer may get for a batch that is in the log. */
const afterAppend: readonly ErrorName[] = [
  'NETWORK_EXCEPTION',
  'REQUEST_TIMED_OUT',
  'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
  'NOT_LEADER_OR_FOLLOWER',
  'KAFKA_STORAGE_ERROR',
  'UNKNOWN_SERVER_ERROR',
]
const codes = (Object.keys(errorTable) as ErrorName[]).filter(
  (code) => code !== 'NONE' && code !== 'DUPLICATE_SEQUENCE_NUMBER',
)
const failures = Object.fromEntries(codes.map((code) => [code, failureOf(new BrokerRefused(code, 'model'))]))

/** Codes that reach the sequencer as the same value lead to the same states, so one stands for all of them. */
const distinct = (list: readonly ErrorName[]) => [
  ...new Map(list.map((code) => [JSON.stringify(failures[code]), code])).values(),
]
const refusals = distinct(codes)
const errorsAfterAppend = distinct(afterAppend)

type Step = readonly [name: string, apply: (world: World) => void]

class World {
  readonly sequencer: Sequencer<Batch>
  current: ProducerIdAndEpoch
  round = 0
  sizes: number[] = []
  outcomes: (number | 'pending' | 'notStored' | 'unknown')[] = []
  responses: { first: number; response: Response }[] = []
  /** Requests of lost connections, which may arrive at any time. */
  late: Request[] = []
  log: { record: number; producerId: number }[] = []
  /** Earlier entries of the log belong to a topic that was deleted. */
  topicStart = 0
  producers: Record<number, ProducerState> = {}
  sizeMax = 4
  faults = 0
  mayFail = false

  constructor(sequencer: Sequencer<Batch>, { epoch = 0, bumps }: Scenario) {
    this.sequencer = sequencer
    this.current = { producerId: 0, epoch, isTransactional: bumps !== undefined }
  }

  *steps(scenario: Scenario): Generator<Step> {
    if (this.sequencer.maySend(5)) yield ['send', (w) => w.send((request) => w.append(request))]
    if (this.responses.length > 0) yield ['receive', (w) => w.receive()]
    if (this.sequencer.batches.length === 0 && this.round < scenario.rounds.length)
      yield ['begin', (w) => w.begin(scenario)]
    for (const i of this.late.keys())
      yield [`late request ${i}`, (w) => w.late.splice(i, 1).map((request) => w.append(request))]
  }

  *faultSteps(): Generator<Step> {
    const { batches } = this.sequencer
    if (this.sequencer.maySend(5)) {
      for (const code of refusals) yield [`refuse with ${code}`, (w) => w.sendFailing(code, () => {})]
      for (const code of errorsAfterAppend)
        yield [`append, then ${code}`, (w) => w.sendFailing(code, (request) => w.append(request))]
      yield ['delay', (w) => w.sendFailing('REQUEST_TIMED_OUT', (request) => w.late.push(request))]
    }
    if (this.responses.length > 1) yield ['disconnect', (w) => w.disconnect()]
    for (const { first, phase } of batches)
      if (phase !== 'abandoned') yield [`time out ${first}`, (w) => w.timeOut(first)]
    if (batches.some(({ count }) => count > 1)) yield ['lower the limit', (w) => w.disrupt({ sizeMax: 1 })]
    if (this.log.length === this.topicStart) return
    yield ['create the topic again', (w) => w.disrupt({ producers: {}, topicStart: w.log.length })]
    // No client can be idempotent if its state expires between a batch and its retry.
    if (this.late.length === 0 && batches.every(({ sequence }) => sequence < 0))
      yield ['expire the producer', (w) => w.disrupt({ producers: {} })]
  }

  begin({ rounds, bumps }: Scenario): void {
    const isAborted = this.outcomes.some((outcome) => typeof outcome !== 'number')
    if (this.round > 0 && (bumps === 'always' || (bumps === 'afterAbort' && isAborted))) {
      this.current = { ...this.current, epoch: this.current.epoch + 1 }
      if (bumps === 'always')
        this.producers[this.current.producerId] = { epoch: this.current.epoch, recent: [] }
    }
    for (const sizes of rounds[this.round++] ?? []) {
      this.sequencer.add(newBatch(this.sizes.length, sizes.length))
      this.sizes.push(...sizes)
      this.outcomes.push(...sizes.map(() => 'pending' as const))
      this.mayFail ||= Math.max(...sizes) > this.sizeMax
    }
  }

  send(respond: (request: Request) => Response): void {
    if (this.sequencer.needsProducerId(this.current))
      this.current = { producerId: this.current.producerId + 1, epoch: 0 }
    const { first, count, sequence } = present(this.sequencer.take(this.current))
    this.responses.push({
      first,
      response: respond({ ...present(this.sequencer.producer), first, count, sequence }),
    })
  }

  sendFailing(code: ErrorName, handle: (request: Request) => void): void {
    this.mayFail ||= !errorTable[code].retriable
    this.send((request) => {
      handle(request)
      return code
    })
  }

  /** The broker's rules. */
  append({ producerId, epoch, first, count, sequence }: Request): Response {
    if (this.sizes.slice(first, first + count).reduce((sum, size) => sum + size) > this.sizeMax)
      return 'MESSAGE_TOO_LARGE'
    const known = this.producers[producerId]
    if (known !== undefined && epoch < known.epoch) return 'INVALID_PRODUCER_EPOCH'
    const recent = known?.epoch === epoch ? known.recent : []
    const duplicate = recent.find((batch) => batch.sequence === sequence && batch.count === count)
    if (duplicate !== undefined) return duplicate.offset
    const last = recent.at(-1) ?? { sequence: 0, count: 0 }
    if (known !== undefined && sequence !== last.sequence + last.count) return 'OUT_OF_ORDER_SEQUENCE_NUMBER'
    const offset = this.log.length
    for (let i = 0; i < count; i++) this.log.push({ record: first + i, producerId })
    this.producers[producerId] = { epoch, recent: [...recent.slice(-4), { sequence, count, offset }] }
    return offset
  }

  receive(): void {
    const { first, response } = present(this.responses.shift())
    const batch = this.batchAt(first)
    if (typeof response === 'number') {
      this.sequencer.acknowledge(batch)
      this.report(batch, response)
      return
    }
    const verdict = this.sequencer.reject(batch, present(failures[response]))
    const half = Math.ceil(batch.count / 2)
    if (verdict === 'split')
      this.sequencer.split(batch, [newBatch(first, half), newBatch(first + half, batch.count - half)])
    if (verdict === 'abandon') this.report(batch, this.sequencer.abandon(batch))
  }

  disconnect(): void {
    for (const pending of this.responses) pending.response = 'NETWORK_EXCEPTION'
    while (this.responses.length > 0) this.receive()
  }

  timeOut(first: number): void {
    const batch = this.batchAt(first)
    this.mayFail = true
    this.report(batch, this.sequencer.abandon(batch))
  }

  disrupt(change: Partial<World>): void {
    Object.assign(this, change, { mayFail: true })
  }

  batchAt(first: number): Batch {
    return present(this.sequencer.batches.find((batch) => batch.first === first))
  }

  report({ first, count }: Batch, outcome: World['outcomes'][number]): void {
    if (this.outcomes[first] !== 'pending') return
    for (let i = 0; i < count; i++)
      this.outcomes[first + i] = typeof outcome === 'number' ? outcome + i : outcome
  }

  *violations(): Generator<string> {
    if ((this.sequencer.producer?.epoch ?? 0) > 32767) yield 'epoch'
    for (const [record, outcome] of this.outcomes.entries()) {
      if (typeof outcome === 'number' && this.log[outcome]?.record !== record) yield 'lost'
      if (outcome === 'notStored' && this.log.some((entry) => entry.record === record)) yield 'untruthful'
      if ((outcome === 'notStored' || outcome === 'unknown') && !this.mayFail) yield 'needless'
    }
    const log = this.log.slice(this.topicStart)
    for (const [i, { record, producerId }] of log.entries()) {
      for (const before of log.slice(0, i)) {
        if (before.record === record) yield 'duplicate'
        // A new epoch fences a late request, but a new producer id cannot.
        if (before.record > record && before.producerId <= producerId) yield 'order'
      }
    }
  }
}

/**
 * Returns the number of states, and the first violation with the steps that lead to it.
 * @param wanted other kinds of violations are ignored
 */
export function explore(
  Machine: typeof Sequencer,
  scenario: Scenario,
  wanted?: string,
): { states: number; violation: string | null } {
  const seen = new Map<string, 'onPath' | 'done'>()
  function visit(world: World, path: string): string | null {
    const key = keyOf(world)
    if (seen.get(key) === 'done') return null
    const steps = [...world.steps(scenario)]
    const found = [...world.violations()]
    // Each fault changes the state for good, so a cycle is an endless retry.
    if (seen.has(key) || (steps.length === 0 && world.outcomes.includes('pending'))) found.push('stuck')
    const kind = found.find((kind) => kind === (wanted ?? kind))
    if (kind !== undefined) return `${kind} after${path}`
    if (seen.has(key)) return null
    seen.set(key, 'onPath')
    const faults = world.faults < scenario.faults ? [...world.faultSteps()] : []
    for (const [i, [name, apply]] of [...steps, ...faults].entries()) {
      const next = copy(world)
      if (i >= steps.length) next.faults++
      apply(next)
      const violation = visit(next, `${path} > ${name}`)
      if (violation !== null) return violation
    }
    seen.set(key, 'done')
    return null
  }
  const violation = visit(new World(new Machine(), scenario), '')
  return { states: seen.size, violation }
}

const keyOf = (world: World): string => createHash('sha1').update(JSON.stringify(world)).digest('base64')

const newBatch = (first: number, count: number): Batch => ({
  first,
  count,
  phase: 'queued',
  sequence: -1,
  unknownOutcomes: 0,
})

/** Unlike `structuredClone`, this keeps the classes. */
function copy<T>(value: T): T {
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(copy) as T
  const result = Object.create(Object.getPrototypeOf(value)) as T
  for (const key in value) result[key] = copy(value[key])
  return result
}

function present<T>(value: T | null | undefined): T {
  assert.ok(value !== null && value !== undefined)
  return value
}
