/**
 * The programs that run Kafka's share consumers, one group for each cluster. They read the commands
 * `open BOOTSTRAP TOPIC WORKERS POLL_RECORDS JOB_MS`, `count BOOTSTRAP` and `close BOOTSTRAP`, and respond to each with
 * the group's `Progress` as JSON.
 */
import { fileURLToPath } from 'node:url'
import { shortRunFlags } from '../../test/support/java.ts'
import { stop } from '../../test/support/processes.ts'
import { kafkaClassPath } from '../clusters.ts'
import { LineProgram, startPython } from '../line-program.ts'

export type Library = 'java' | 'librdkafka'

export interface Progress {
  /** The jobs that have run at least once. */
  readonly finished: number
  readonly runs: number
}

export interface GroupOptions {
  /** The name of the topic, which is also the name of the share group. */
  readonly topic: string
  readonly workers: number
  /** max.poll.records */
  readonly pollRecords: number
  readonly jobMs: number
}

const sourceOf = (file: string) => fileURLToPath(new URL(`../../../bench/share/${file}`, import.meta.url))

export class Workers implements AsyncDisposable {
  readonly #program: LineProgram

  /** @throws when the library is not installed */
  constructor(library: Library) {
    this.#program =
      library === 'java'
        ? new LineProgram('java', [...shortRunFlags, '-cp', kafkaClassPath(), sourceOf('ShareWorkers.java')])
        : startPython(sourceOf('share_workers.py'))
  }

  async open(bootstrap: string, { topic, workers, pollRecords, jobMs }: GroupOptions): Promise<void> {
    await this.#program.request('open', bootstrap, topic, workers, pollRecords, jobMs)
  }

  async progress(bootstrap: string): Promise<Progress> {
    return JSON.parse(await this.#program.request('count', bootstrap)) as Progress
  }

  async close(bootstrap: string): Promise<void> {
    await this.#program.request('close', bootstrap)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await stop(this.#program.child)
  }
}
