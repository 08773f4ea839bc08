/** One node of Apache Kafka, for tests that compare lograft with it. Skip them with `kafkaJars.skip`. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import type { Test } from 'tap'
import { freePort } from '../ports.ts'
import { until } from '../until.ts'
import { kafkaJars, newFolder, patienceMs } from './java.ts'

/**
 * Starts a broker that stops with the test, and resolves with its address when its listener CLIENTS accepts
 * connections. Kafka talks to itself over plaintext listeners, as User:ANONYMOUS.
 */
export async function startApacheKafka(
  t: Test,
  protocol: string,
  settings: Readonly<Record<string, string | number>>,
): Promise<string> {
  const folder = newFolder(t)
  const [clients, internal, controller] = [await freePort(), await freePort(), await freePort()]
  const advertised = `CLIENTS://127.0.0.1:${clients},INTERNAL://127.0.0.1:${internal}`
  const properties = {
    'process.roles': 'broker,controller',
    'node.id': 1,
    'controller.quorum.voters': `1@127.0.0.1:${controller}`,
    listeners: `${advertised},CONTROLLER://127.0.0.1:${controller}`,
    'advertised.listeners': advertised,
    'listener.security.protocol.map': `CLIENTS:${protocol},INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT`,
    'inter.broker.listener.name': 'INTERNAL',
    'controller.listener.names': 'CONTROLLER',
    'log.dirs': join(folder, 'data'),
    'log.cleaner.enable': 'false',
    'offsets.topic.replication.factor': 1,
    'transaction.state.log.replication.factor': 1,
    'transaction.state.log.min.isr': 1,
    'share.coordinator.state.topic.num.partitions': 1,
    'share.coordinator.state.topic.replication.factor': 1,
    'share.coordinator.state.topic.min.isr': 1,
    ...settings,
  }
  const file = join(folder, 'server.properties')
  writeFileSync(
    file,
    Object.entries(properties)
      .map(([name, value]) => `${name}=${value}\n`)
      .join(''),
  )
  const formatted = await kafkaJars.run('kafka.tools.StorageTool', [
    'format',
    '-t',
    'bGlvbmVzc2xpb25lc3NsaQ',
    '-c',
    file,
  ])
  if (formatted.code !== 0) throw new Error(`Kafka's storage was not formatted: ${formatted.stderr}`)
  const broker = kafkaJars.start(t, 'kafka.Kafka', properties)
  const isListening = async () => {
    if (broker.exitCode !== null) throw new Error(`Kafka has exited with ${broker.exitCode}`)
    const socket = connect(clients, '127.0.0.1')
    const isConnected = await once(socket, 'connect').then(
      () => true,
      () => false,
    )
    socket.destroy()
    return isConnected
  }
  await until('Kafka listens', isListening, patienceMs)
  return `127.0.0.1:${clients}`
}
