/** A broker in a process of its own with its HTTP port, as an operator starts it. */
import type { BrokerProcess, Settings } from '../support/broker-process.ts'
import { freePort } from '../support/ports.ts'
import { type Owner, startBroker } from '../support/process-cluster.ts'

export async function startHttpProcess(owner: Owner, settings: Settings = {}): Promise<BrokerProcess> {
  const peerPort = await freePort()
  return startBroker(owner, settings, { http: true, peerPort, voters: `1@127.0.0.1:${peerPort}` })
}
