/** `lograft queue ...` */
import type { Admin, KafkaError, QueueDescription, QueueListing } from '../../../../client/client.ts'
import { asKafkaError, mapConcurrently, throwErrors } from '../../../../client/internal.ts'
import { jobStates } from '../../../protocol/apis/describe-jobs.ts'
import { type ConfirmFlags, confirmOnCluster, willAsk } from '../confirm.ts'
import { byteSize, count, duration, named } from '../format.ts'
import { cellOf } from '../group-jobs.ts'
import { print, printJson, printTable, printWarning } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

interface CreateFlags extends ClientFlags {
  readonly partitions?: number
  readonly replicationFactor?: number
  readonly attempts?: number
  readonly backoff?: number
  readonly maxSize?: number
  readonly deadLetterTopic?: string
}

export function runQueueCreate(name: string, flags: CreateFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const { isNew, partitions, replicationFactor, deadLetterTopic } = await client.admin().createQueue(name, {
      partitions: flags.partitions,
      replicationFactor: flags.replicationFactor,
      attempts: flags.attempts,
      backoffMs: flags.backoff,
      bytesMax: flags.maxSize,
      deadLetterTopic: flags.deadLetterTopic,
    })
    if (flags.json === true)
      return printJson({ queue: name, partitions, replicationFactor, deadLetterTopic, created: isNew })
    return print(
      `queue ${name} ${isNew ? 'created' : 'already exists'}: ${count(partitions, 'partition')}, ` +
        `replication factor ${replicationFactor}, dead letters in ${deadLetterTopic}`,
    )
  })
}

export function runQueueList(flags: ClientFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const admin = client.admin()
    const queues: (QueueListing & Partial<QueueDescription>)[] = await mapConcurrently(
      await admin.listQueues(),
      async (queue) => (await tryDescribe(admin, queue.name)) ?? queue,
    )
    if (flags.json === true) {
      for (const { name, ...rest } of queues) await printJson({ queue: name, ...rest })
      return
    }
    if (queues.length === 0) return print('no queues')
    return printTable(
      ['QUEUE', 'PARTITIONS', 'WORKERS', ...jobStates.map((state) => state.toUpperCase())],
      queues.map(({ name, partitions, workers = '?', jobs }) => [
        name,
        partitions,
        workers,
        ...jobStates.map((state) => (jobs == null ? '?' : cellOf(jobs, state))),
      ]),
    )
  })
}

/** Warns and returns null on failure, so that one failing queue does not hide the others. */
function tryDescribe(admin: Admin, name: string): Promise<QueueDescription | null> {
  return admin.describeQueue(name).catch((cause: unknown) => {
    printWarning(`queue ${name} cannot be described: ${asKafkaError(cause).message}`)
    return null
  })
}

export function runQueueDescribe(name: string, flags: ClientFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const { name: queue, ...description } = await client.admin().describeQueue(name)
    if (flags.json === true) return printJson({ queue, ...description })
    const { partitions, replicationFactor, attempts, backoffMs, bytesMax, deadLetterTopic, workers, jobs } =
      description
    await print(
      `queue ${name}  ${count(workers, 'worker')}, ${count(partitions, 'partition')}, replication factor ${replicationFactor}`,
    )
    await print(`  attempts      ${attempts}`)
    await print(`  backoff       ${backoffMs === 0 ? 'none' : duration(backoffMs)}`)
    await print(
      `  max size      ${bytesMax === null ? 'unlimited' : `${byteSize(bytesMax)} for each partition`}`,
    )
    await print(`  dead letters  ${deadLetterTopic ?? 'none: failed jobs are discarded'}`)
    await print('')
    if (jobs === null)
      return print('  it has no group, so the next worker runs all its jobs, also those that were finished')
    return printTable(
      jobStates.map((state, i) => `${i === 0 ? '  ' : ''}${state.toUpperCase()}`),
      [jobStates.map((state, i) => `${i === 0 ? '  ' : ''}${cellOf(jobs, state)}`)],
    )
  })
}

export function runQueueDelete(
  names: readonly string[],
  flags: ClientFlags & ConfirmFlags & { readonly keepDeadLetters?: boolean },
): Promise<void> {
  return withClient(flags, async (client) => {
    const admin = client.admin()
    const { keepDeadLetters = false } = flags
    const distinct = [...new Set(names)]
    for (const name of willAsk(flags) ? distinct : []) {
      const jobs = (await tryDescribe(admin, name))?.jobs
      if (jobs != null)
        await print(
          `queue ${name} has ${jobStates.map((state) => `${cellOf(jobs, state)} ${state}`).join(', ')}`,
        )
    }
    await confirmOnCluster(
      `delete ${named('queue', distinct)} with all jobs${keepDeadLetters ? '' : ' and dead letters'}?`,
      flags,
    )
    const failures: KafkaError[] = []
    for (const name of distinct) {
      try {
        const { keptDeadLetterTopic: kept } = await admin.deleteQueue(name, { keepDeadLetters })
        if (flags.json === true) await printJson({ queue: name, deleted: true, keptDeadLetterTopic: kept })
        else
          await print(
            `queue ${name} deleted${kept === null ? '' : `; its dead letters remain in topic ${kept}`}`,
          )
      } catch (cause) {
        failures.push(asKafkaError(cause))
      }
    }
    throwErrors(failures)
  })
}
