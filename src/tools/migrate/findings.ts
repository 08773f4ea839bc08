/**
 * A finding is one result of comparing the two clusters: a change to make, a note or a problem. The code that plans
 * topics, ACLs, groups and schemas only returns findings. A real run applies the changes, a dry run prints them, and a
 * comparison reports them as differences.
 */
import { Semaphore } from '../../io/waiting.ts'
import { SideError } from './side.ts'

export interface Resource {
  readonly kind:
    | 'topic'
    | 'partition'
    | 'group'
    | 'acl'
    | 'subject'
    | 'user'
    | 'quota'
    | 'default'
    | 'cluster'
    | 'registry'
  /** The name of the resource; empty for the cluster and the registry. */
  readonly name: string
}

/** A 'note' names something that is deliberately not copied. A 'problem' keeps the target from matching the source. */
export interface Remark extends Resource {
  readonly type: 'note' | 'problem'
  readonly message: string
}

export interface Change extends Resource {
  readonly type: 'change'
  /** Describes the change to the user, as a command such as 'create with 3 partitions'. */
  readonly message: string
  /**
   * Makes the change in the target.
   * @throws SideError if a request to a cluster fails
   */
  apply(): Promise<unknown>
}

export type MigrationFinding = Remark | Change

export const noteOn = ({ kind, name }: Resource, message: string): Remark => ({
  type: 'note',
  kind,
  name,
  message,
})

export const problemWith = (resource: Resource, message: string): Remark => ({
  ...noteOn(resource, message),
  type: 'problem',
})

export const changeTo = (resource: Resource, message: string, apply: Change['apply']): Change => ({
  ...noteOn(resource, message),
  type: 'change',
  apply,
})

export const resourceKey = ({ kind, name }: Resource): string => `${kind} ${name}`

export const wholeCluster: Resource = { kind: 'cluster', name: '' }

/** Runs `work`. If a request fails, returns a problem for `resource`, so that other resources are still migrated. */
export async function orProblem<T>(
  resource: Resource,
  work: () => Promise<readonly T[]>,
): Promise<(T | Remark)[]> {
  try {
    return [...(await work())]
  } catch (error) {
    if (!(error instanceof SideError)) throw error
    return [problemWith(resource, error.message)]
  }
}

const resourcesInFlightMax = 16

/** Works on several resources at a time, and returns the results in the order of the resources. */
export async function forEachResource<Item extends Resource, T>(
  items: readonly Item[],
  work: (item: Item) => Promise<readonly T[]>,
): Promise<(T | Remark)[]> {
  const turns = new Semaphore(resourcesInFlightMax)
  const results = await Promise.all(items.map((item) => turns.run(() => orProblem(item, () => work(item)))))
  return results.flat()
}

export const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`

const listedMax = 5

/** Joins the first few items into a list, and appends "and N more" for the rest. */
export function abridged(items: readonly string[]): string {
  const more = items.length > listedMax ? ` and ${items.length - listedMax} more` : ''
  return items.slice(0, listedMax).join(', ') + more
}
