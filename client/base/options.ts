/**
 * Refuses options that do not exist. Plain JavaScript, and options that are built elsewhere, get no error from a
 * compiler, and an ignored option may mean records in plain text or in the wrong place.
 */
import { editDistance } from '../../src/base/edit-distance.ts'
import { describeValue } from './describe-value.ts'
import { InvalidArgument } from './errors.ts'

/** What other clients call some options, in lower case without dots. */
const otherNames: { readonly [name: string]: readonly string[] } = {
  brokers: ['bootstrap'],
  bootstrapservers: ['bootstrap'],
  ssl: ['tls'],
  user: ['username'],
  oauthbearerprovider: ['token'],
  frombeginning: ['from'],
  autooffsetreset: ['offsetReset'],
  enableautocommit: ['autoCommit'],
  enableidempotence: ['idempotent'],
  allowautotopiccreation: ['createTopics'],
  maxinflightrequests: ['inFlightMax'],
  groupremoteassignor: ['remoteAssignor'],
  dryrun: ['validateOnly'],
  loglevel: ['logger'],
  numpartitions: ['partitions'],
  configentries: ['configs'],
  topic: ['topics', 'name'],
  messages: ['value'],
  offset: ['at', 'before'],
}

const encryption = /^(ssl|tls|sasl|security)/i

/**
 * @param what begins the error message
 * @throws InvalidArgument naming the option, and the nearest one that exists
 */
export function checkOptions(what: string, options: unknown, known: readonly string[]): void {
  if (typeof options !== 'object' || options === null || Array.isArray(options))
    throw new InvalidArgument(
      `${what}: expected an object with ${known.join(', ')}, not ${describeValue(options)}`,
    )
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || known.includes(name)) continue
    const nearest = nearestName(name, known)
    if (nearest === undefined && encryption.test(name))
      throw new InvalidArgument(
        `${what}: there is no option '${name}'; set tls and sasl in the options of the Client`,
      )
    const hint = nearest === undefined ? `known are ${known.join(', ')}` : `did you mean '${nearest}'?`
    throw new InvalidArgument(`${what}: there is no option '${name}'; ${hint}`)
  }
}

/**
 * Checks that the value is a list. A single name would otherwise be read as a list of its letters.
 * @throws InvalidArgument
 */
export function checkList(what: string, list: unknown): void {
  if (!Array.isArray(list)) throw new InvalidArgument(`${what}: expected a list, not ${describeValue(list)}`)
}

/** @throws InvalidArgument */
export function checkWholeNumber(name: string, value: number): void {
  if (!Number.isSafeInteger(value) || value < 0)
    throw new InvalidArgument(`${name} must be a whole number from 0, not ${describeValue(value)}`)
}

/** @throws InvalidArgument when a value has another type than its default */
export function checkTypes(defaults: object, options: object): void {
  const given = options as { readonly [name: string]: unknown }
  for (const [name, value] of Object.entries(defaults)) {
    const type = typeof value
    if (given[name] === undefined || typeof given[name] === type) continue
    if (type === 'boolean' || type === 'number')
      throw new InvalidArgument(`${name} must be a ${type}, not ${describeValue(given[name])}`)
  }
}

function nearestName(name: string, known: readonly string[]): string | undefined {
  const plain = simplify(name)
  const other = otherNames[plain]?.find((option) => known.includes(option))
  if (other !== undefined) return other
  const [nearest] = known
    .map((option) => ({ option, distance: editDistance(plain, simplify(option)) }))
    .filter(({ distance }) => distance <= Math.max(2, plain.length / 3))
    .sort((a, b) => a.distance - b.distance)
  return nearest?.option
}

/** Kafka's name 'group.id' and 'groupId' are the same. */
function simplify(name: string): string {
  return name.toLowerCase().replace(/[._-]|ms$/g, '')
}

/** @throws InvalidArgument */
export function checkBoolean(name: string, value: unknown): void {
  if (typeof value !== 'boolean')
    throw new InvalidArgument(`${name} must be true or false, not ${describeValue(value)}`)
}

/** @throws InvalidArgument */
export function checkFunction<F>(name: string, value: F | undefined): F {
  if (typeof value === 'function') return value
  throw new InvalidArgument(`${name} must be a function, not ${describeValue(value)}`)
}
