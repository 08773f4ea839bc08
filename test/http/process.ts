/** A broker in a process of its own with its HTTP port, as an operator starts it. */
import type { Test } from 'tap'
import { BrokerNode } from '../nemesis/node.ts'
import { freePorts } from '../ports.ts'
import { newFolder } from '../wire/java.ts'

export async function startHttpProcess(t: Test, settings: Record<string, string> = {}): Promise<BrokerNode> {
  const [port = 0, peerPort = 0, httpPort = 0] = await freePorts(3)
  const address = { host: '127.0.0.1', port, peerPort, httpPort, voters: `1@127.0.0.1:${peerPort}` }
  const node = new BrokerNode({ id: 1, dataDir: newFolder(t), ...address, settings, prefix: [] })
  t.teardown(() => node.kill())
  await node.start()
  return node
}
