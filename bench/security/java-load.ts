/** Load.java, which serves both brokers in turns. */
import { JavaProgram } from '../java-program.ts'
import type { Throughput } from '../load/produce.ts'

export interface JavaCommand {
  readonly bootstrap: string
  readonly topic: string
  readonly records: number
  readonly recordBytes: number
}

export class JavaLoad extends JavaProgram {
  constructor(classPath: string, clientProperties: string) {
    super(classPath, 'security/Load.java', [clientProperties])
  }

  async run(command: 'create' | 'delete' | 'produce' | 'consume', load: JavaCommand): Promise<Throughput> {
    const { bootstrap, topic, records, recordBytes } = load
    const seconds = await this.call(command, bootstrap, topic, records, recordBytes)
    return { seconds, records, bytes: records * recordBytes }
  }
}
