/**
 * Reads reassignments in the JSON format of Kafka's kafka-reassign-partitions:
 * `{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1,2]}]}`.
 */

import { readFile } from 'node:fs/promises'
import type { Reassignment } from '../../../client/client.ts'
import { partitionName } from '../../../client/internal.ts'
import { messageOf } from '../../base/errors.ts'
import { decodeText } from '../../io/text-encoding.ts'
import { UsageError } from './errors.ts'

export interface PlannedReassignment extends Reassignment {
  /** The directory that the plan names for a broker, by its id. Absent where any will do. */
  readonly logDirs?: ReadonlyMap<number, string>
}

/** @throws UsageError naming the invalid part of the file */
export async function readReassignments(path: string): Promise<PlannedReassignment[]> {
  let text: string
  try {
    text = decodeText(await readFile(path))
  } catch (error) {
    throw new UsageError(`--file: ${path} cannot be read: ${messageOf(error)}`)
  }
  return parseReassignments(text, `--file: ${path}`)
}

/** @param where the name of the source, with which error messages begin */
export function parseReassignments(text: string, where: string): PlannedReassignment[] {
  let plan: unknown
  try {
    plan = JSON.parse(text)
  } catch (error) {
    throw new UsageError(`${where} is not valid JSON: ${messageOf(error)}`)
  }
  const rows = isObject(plan) ? plan.partitions : undefined
  if (!isObject(plan) || (plan.version !== undefined && plan.version !== 1) || !Array.isArray(rows)) {
    throw new UsageError(`${where} must be {"version":1,"partitions":[...]}`)
  }
  const reassignments = rows.map((row: unknown, at) => parseReassignment(row, `${where}: partitions[${at}]`))
  const seen = new Set<string>()
  for (const reassignment of reassignments) {
    if (seen.has(partitionName(reassignment)))
      throw new UsageError(`${where} names partition ${partitionName(reassignment)} twice`)
    seen.add(partitionName(reassignment))
  }
  return reassignments
}

function parseReassignment(row: unknown, where: string): PlannedReassignment {
  const wanted = 'needs "topic", "partition" and "replicas"'
  if (!isObject(row)) throw new UsageError(`${where} ${wanted}`)
  const { topic, partition, replicas, log_dirs: paths } = row
  if (typeof topic !== 'string' || !isId(partition)) throw new UsageError(`${where} ${wanted}`)
  if (!Array.isArray(replicas) || replicas.length === 0 || !replicas.every(isId)) {
    throw new UsageError(`${where}: "replicas" must be a list of broker ids, the preferred leader first`)
  }
  if (new Set(replicas).size < replicas.length)
    throw new UsageError(`${where}: "replicas" names a broker twice`)
  if (paths === undefined || paths === null) return { topic, partition, replicas }
  if (
    !Array.isArray(paths) ||
    paths.length !== replicas.length ||
    paths.some((one) => typeof one !== 'string')
  )
    throw new UsageError(`${where}: "log_dirs" must have a directory or "any" for each replica`)
  const logDirs = new Map(
    replicas.map((id, at) => [id, String(paths[at])] as const).filter(([, path]) => path !== 'any'),
  )
  return { topic, partition, replicas, ...(logDirs.size > 0 && { logDirs }) }
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null
}

function isId(value: unknown): value is number {
  return Number.isInteger(value) && Number(value) >= 0
}
