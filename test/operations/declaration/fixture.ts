/** Plans and applies declaration files in the test's own process. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { type Client, SchemaRegistry } from '../../../client/client.ts'
import { nodeWorld } from '../../../src/io/node-world.ts'
import { readDeclaration } from '../../../src/operations/declaration/declaration.ts'
import { changeCount, executePlan } from '../../../src/operations/declaration/execute-plan.ts'
import {
  type ApplyPlan,
  type PlanOptions,
  planDeclaration,
} from '../../../src/operations/declaration/plan.ts'
import { newDirectory } from '../../support/directory.ts'

/** Returns a function that writes kafka.yaml and returns its path. */
export function fileWriter(t: Test): (text: string | Buffer) => string {
  const file = join(newDirectory(t), 'kafka.yaml')
  return (text) => {
    writeFileSync(file, text)
    return file
  }
}

/** A file in which the topics are on line 2 and the following. */
export const topicsFile = (...topics: string[]): string =>
  `topics:\n${topics.map((one) => `- ${one}\n`).join('')}`

export const mistakesOf = ({ rejections, conflicts }: ApplyPlan): string[] =>
  [...rejections, ...conflicts].map(({ message }) => message.replace(/^.*?kafka\.yaml, /, ''))

export function applierFor(t: Test, client: Client, registryUrl?: string | null) {
  const write = fileWriter(t)
  const target = { client, registry: registryUrl == null ? null : new SchemaRegistry({ url: registryUrl }) }
  const plan = (text: string, options: Partial<PlanOptions> = {}): Promise<ApplyPlan> => {
    const declaration = readDeclaration(nodeWorld().disk, write(text), [])
    return planDeclaration(target, declaration, { prunes: false, needsRights: true, ...options })
  }
  return {
    plan,
    /** Resolves with the number of changes. */
    async apply(text: string, options: Partial<PlanOptions> = {}): Promise<number> {
      const planned = await plan(text, options)
      const [mistake] = mistakesOf(planned)
      if (mistake !== undefined) throw new Error(mistake)
      await executePlan(target, planned)
      return changeCount(planned)
    },
    async risks(
      topic: string,
      configs: string,
      options: Partial<PlanOptions> = {},
    ): Promise<readonly string[]> {
      const planned = await plan(topicsFile(`{ name: ${topic}, configs: { ${configs} } }`), options)
      return [...mistakesOf(planned), ...planned.topics.flatMap(({ risks }) => risks)]
    },
  }
}
