/**
 * Implements the client's interfaces, as the test doubles of applications do. The compiler checks this file; it
 * never runs.
 */
import type {
  Consumer,
  ConsumerBatch,
  JobHandler,
  Logger,
  Producer,
  Serde,
  ShareConsumer,
  ShareHandler,
  ShareRecord,
  Transaction,
  TypedShareConsumer,
  TypedShareRecord,
} from '../../client/client.ts'

type Topics = { mails: { value: Serde<string> } }
type Worker = Pick<ShareConsumer, 'run'>
type TypedWorker = Pick<TypedShareConsumer<Topics, 'mails'>, 'run'>

declare const signal: AbortSignal
declare const typedRecord: TypedShareRecord<Topics, 'mails'>
declare const batch: ConsumerBatch
declare const transaction: Transaction

const record: ShareRecord = {
  topic: 'mails',
  partition: 0,
  offset: 0,
  timestamp: 0,
  key: null,
  value: null,
  headers: [],
  deliveryCount: 1,
}
const context = { signal, shutdownSignal: signal, attempt: 1, isLastAttempt: false }
const shareHandlers: ShareHandler[] = []
const jobHandlers: JobHandler[] = []

export const workers: Worker[] = [
  { run: async (handler) => void (await handler(record, { signal })) },
  { run: async (handler) => void (await handler(record, { ...context, attempt: 2 })) },
  { run: async (handler) => void shareHandlers.push(handler) },
  { run: async (handler) => void jobHandlers.push(handler) },
  { run: async (handler: ShareHandler) => void (await handler(record, { signal })) },
  { run: async (handler: JobHandler) => void (await handler(record, context)) },
]

export class WorkerDouble implements Worker {
  async run(handler: Parameters<Worker['run']>[0]): Promise<void> {
    await handler(record, context)
  }
}

export const typedWorker: TypedWorker = {
  run: async (handler) => void (await handler(typedRecord, { signal })),
}
export const consumer: Pick<Consumer, 'run'> = {
  run: async (handler) => void (await handler(record, { signal })),
}
export const producer: Pick<Producer, 'transform'> = {
  transform: async (_, work) => work(batch, transaction),
}
export const logger: Logger = { debug() {}, info() {}, warn() {}, error() {} }

/** What doubles may omit is still certain for a handler. */
export async function callers(worker: Worker, typed: TypedWorker): Promise<void> {
  await worker.run(({ offset }, { attempt, shutdownSignal }) => shutdownSignal.aborted || offset + attempt)
  await typed.run(({ value }, { attempt }) => value.repeat(attempt))
  await worker.run(({ offset }: ShareRecord, { attempt }) => offset + attempt)
  for (const handler of [...shareHandlers, ...jobHandlers]) await worker.run(handler)
  // @ts-expect-error A record has no such property.
  await worker.run((job: ShareRecord & { id: string }) => job.id)
}

declare function logged<R, C>(handler: (job: R, context: C) => unknown): (job: R, context: C) => unknown
declare function traced<F extends (...args: never[]) => unknown>(handler: F): F

/** A handler also has its complete context if its type is derived from `run`, or inferred through a wrapper. */
export async function indirectCallers(worker: Worker, typed: TypedWorker): Promise<void> {
  const derived: Parameters<Worker['run']>[0] = ({ offset }, { attempt }) => offset + attempt
  await worker.run(derived)
  await worker.run(logged(({ offset }, { attempt }) => offset + attempt))
  await worker.run(traced(({ offset }, { attempt }) => offset + attempt))
  await typed.run(logged(({ value }, { attempt }) => value.repeat(attempt)))
}
