/** A Java source file of bench/ in a JVM of its own. */
import { LineProgram, sourcePath } from './line-program.ts'

const options = ['-Xms512m', '-Xmx512m', '-XX:+UseSerialGC', '-Dorg.slf4j.simpleLogger.defaultLogLevel=error']

export class JavaProgram extends LineProgram {
  constructor(classPath: string, source: string, args: readonly string[] = []) {
    super('java', [...options, '-cp', classPath, sourcePath(source), ...args])
  }

  /** A request whose response is a number. */
  async call(command: string, ...args: readonly (string | number)[]): Promise<number> {
    const response = await this.request(command, ...args)
    const result = Number(response)
    if (Number.isNaN(result)) throw new Error(`the Java client has failed in '${command}': ${response}`)
    return result
  }
}
