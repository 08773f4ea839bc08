/**
 * Drives SteadyLoad.java and steady_load.py, whose arguments are `BOOTSTRAP TOPIC PARTITIONS GROUP`. The line
 * `start SENDS COMMITS` begins a phase with these rates per second. `finish` awaits its operations, and returns them as JSON.
 * Record N goes to partition N modulo PARTITIONS.
 */
import { fileURLToPath } from 'node:url'
import type { Client } from '../../client/client.ts'
import { kafkaJars } from '../../test/support/java.ts'
import { startLibrdkafka } from '../librdkafka.ts'
import { LineProgram } from '../line-program.ts'
import { checkAcknowledged, type SteadyLibrary, steadyLibraries, type TimedOperation } from './operations.ts'

export const steadyPartitions = 6
const perSecond = { sends: 20, commits: 5 }
const javaSource = fileURLToPath(new URL('./SteadyLoad.java', import.meta.url))

export class SteadyTraffic {
  readonly #programs: Readonly<Record<SteadyLibrary, LineProgram>>
  readonly #group: string
  readonly #phases: TimedOperation[][] = []

  constructor(bootstrap: string, group: string) {
    const argsOf = (library: SteadyLibrary) => [bootstrap, library, `${steadyPartitions}`, group]
    // JVMs in different PID namespaces can have the same id, and then warn on stdout that their counters' file is locked.
    const quiet = ['-Dorg.slf4j.simpleLogger.log.org.apache.kafka=error', '-XX:-UsePerfData']
    this.#group = group
    this.#programs = {
      Java: new LineProgram('java', [...quiet, ...kafkaJars.javaArguments(javaSource, argsOf('Java'))]),
      librdkafka: startLibrdkafka('sick/steady_load.py', argsOf('librdkafka')),
    }
  }

  /** Sends and commits for as long as `event` takes. @param speed multiplies the rates */
  async during(event: () => Promise<unknown>, speed = 1): Promise<TimedOperation[]> {
    for (const program of Object.values(this.#programs))
      await program.request('start', speed * perSecond.sends, speed * perSecond.commits)
    await event()
    const operations = (await Promise.all(steadyLibraries.map((library) => this.#finish(library)))).flat()
    this.#phases.push(operations)
    return operations
  }

  async #finish(library: SteadyLibrary): Promise<TimedOperation[]> {
    const reported = JSON.parse(await this.#programs[library].request('finish')) as Omit<
      TimedOperation,
      'library'
    >[]
    return reported.map((one) => ({ ...one, library }))
  }

  /** Reads everything back, and returns the number of records. @throws when a record or the last commit is lost */
  async check(client: Client): Promise<number> {
    const admin = client.admin()
    const offsets = await admin.groupOffsets(await admin.describeGroup(this.#group))
    let count = 0
    for (const library of steadyLibraries) {
      const records: number[] = []
      for await (const { value } of client.consumer({
        topics: [library],
        from: 'beginning',
        stopAtEnd: true,
      })) {
        // `createTopic` has written an empty record to each partition.
        if (value?.length) records.push(Number(value.toString()))
      }
      const committed = offsets.find(
        ({ topic, partition }) => topic === library && partition === 0,
      )?.committed
      checkAcknowledged(library, this.#phases.flat(), { records, committed })
      count += records.length
    }
    return count
  }
}
