import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { freePort } from '../../ports.ts'
import { until } from '../../until.ts'
import { environment, executable } from '../broker.ts'
import { kafkaJars, patienceMs, stop } from '../java.ts'
import {
  authorization,
  configureBroker,
  formatProperties,
  type SecuredBroker,
  scramUsers,
} from './secured-broker.ts'

export async function startLograft(t: Test): Promise<SecuredBroker> {
  const broker = await configureBroker(t)
  const file = writeSettings(broker, { 'lograft.scram.initial.users': scramUsers.join() })
  await serve(t, broker, process.execPath, [executable, 'start', '--no-http', '--config', file])
  return broker
}

export async function startApacheKafka(t: Test): Promise<SecuredBroker> {
  const broker = await configureBroker(t)
  const controller = `127.0.0.1:${await freePort()}`
  const { settings } = broker
  const file = writeSettings(broker, {
    'process.roles': 'broker,controller',
    'node.id': 1,
    'controller.quorum.voters': `1@${controller}`,
    'controller.listener.names': 'CONTROLLER',
    'inter.broker.listener.name': 'OPEN',
    listeners: `${settings.listeners},CONTROLLER://${controller}`,
    'listener.security.protocol.map': `${settings['listener.security.protocol.map']},CONTROLLER:PLAINTEXT`,
    'num.network.threads': 1,
    'offsets.topic.num.partitions': 1,
    'offsets.topic.replication.factor': 1,
    'transaction.state.log.num.partitions': 1,
    'transaction.state.log.replication.factor': 1,
    'transaction.state.log.min.isr': 1,
  })
  const format = [
    'format',
    '-t',
    'c2VjdXJlZC1icm9rZXItMQ',
    '-c',
    file,
    ...scramUsers.flatMap((user) => ['--add-scram', user]),
  ]
  const formatted = await kafkaJars.run('kafka.tools.StorageTool', format)
  if (formatted.code !== 0) throw new Error(`formatting failed: ${formatted.stderr}`)
  const allowed = `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${broker.jwksUrl}`
  await serve(t, broker, 'java', [allowed, ...kafkaJars.javaArguments('kafka.Kafka', [file])])
  return broker
}

function writeSettings({ folder, settings }: SecuredBroker, more: SecuredBroker['settings']): string {
  const file = join(folder, 'server.properties')
  writeFileSync(
    file,
    formatProperties({ ...settings, ...authorization, 'log.dirs': join(folder, 'data'), ...more }),
  )
  return file
}

async function serve(t: Test, broker: SecuredBroker, program: string, args: string[]): Promise<void> {
  const child = spawn(program, args, { env: environment() })
  let log = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      log = (log + text).slice(-4096)
    })
  }
  t.teardown(() => stop(child, 'SIGKILL'))
  await using client = new Client({
    bootstrap: broker.addresses.OPEN,
    bootstrapTimeoutMs: 0,
    retryBackoffMaxMs: 100,
  })
  const isUp = async () => {
    if (child.exitCode !== null) throw new Error(`the broker has exited:\n${log}`)
    return (
      (
        await client
          .admin()
          .describeCluster()
          .catch(() => null)
      )?.brokers.length === 1
    )
  }
  await until('the broker serves', isUp, patienceMs)
}
