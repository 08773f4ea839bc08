import { BrokerRefused } from '../base/errors.ts'

/** The error for a partition or another item that the request has named and the response has left out. */
export function missingFromResponse(what: string): BrokerRefused {
  return new BrokerRefused('UNKNOWN_SERVER_ERROR', what, 'it is missing from the response')
}
