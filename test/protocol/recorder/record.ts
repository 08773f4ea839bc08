/** `npm run record -- [NAME...]` writes the golden files of these APIs, or all of them. */
import { writeFileSync } from 'node:fs'
import { kafkaJars, nextKafkaJars } from '../../support/java.ts'
import { formatGolden, goldenDirectory, nameOf, readGolden } from '../golden.ts'
import { record, servedSlots } from './recorder.ts'

function main(names: readonly string[]): void {
  if (kafkaJars.skip || nextKafkaJars.skip)
    throw new Error("Kafka's jars are missing: run `npm run test:install -- debian kafka kafka-next`")
  const known = readGolden()
  const valid = new Set([...known, ...servedSlots].map(({ file }) => nameOf(file)))
  const unknown = names.find((name) => !valid.has(name))
  if (unknown !== undefined)
    throw new Error(
      `${unknown} is no Kafka API of src/handlers/table.ts. The names are ${[...valid].join(', ')}`,
    )

  const isChosen = ({ file }: { file: string }): boolean => names.length === 0 || names.includes(nameOf(file))
  const recorded = record(known.filter(isChosen), servedSlots.filter(isChosen))
  for (const file of new Set(recorded.map(({ file }) => file))) {
    const text = formatGolden(file, recorded)
    writeFileSync(goldenDirectory + file, text)
    console.log(`${file}: ${text === formatGolden(file, known) ? 'unchanged' : 'changed'}`)
  }
}

try {
  main(process.argv.slice(2))
} catch (error) {
  console.error(error instanceof Error ? error.message : error)
  process.exitCode = 1
}
