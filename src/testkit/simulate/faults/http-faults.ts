/** Loses or delays responses of the application's own HTTP servers, after their handlers have run. */
import type { Clock } from '../../../io/world.ts'
import { FaultState } from '../../embedded/faults/fault.ts'
import { isKnownAs, type PendingResponse, type VirtualNetwork } from '../runtime/http/network.ts'
import type { HttpFault } from './scheduled-fault.ts'

export function injectHttpFault(fault: HttpFault, network: VirtualNetwork, clock: Clock): FaultState {
  const state = new FaultState(fault.kind, fault.times)
  const watcher = (response: PendingResponse): boolean => {
    if (!state.isActive || !matches(fault, response)) return false
    state.fired++
    if (fault.kind === 'dropHttpResponses') response.drop()
    else response.delayUntil(new Promise((resolve) => state.delay(clock, fault.ms, resolve)))
    return true
  }
  network.responseWatchers.add(watcher)
  state.onUndo(() => network.responseWatchers.delete(watcher))
  return state
}

function matches({ host, method, path }: HttpFault, response: PendingResponse): boolean {
  return (
    (host === undefined || isKnownAs(response.host, host)) &&
    (method === undefined || method.toUpperCase() === response.method) &&
    (path === undefined || path === response.path)
  )
}
