/** Throughput over TLS 1.3: the same Java client, certificate and cipher suite for both brokers. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { BrokerProcess } from '../broker-process.ts'
import { inTurns, type Sample, sampleOf } from '../load/sample.ts'
import { throughputRow } from '../peers/comparison.ts'
import { startKafka } from '../peers/kafka.ts'
import type { Peer } from '../peers/peer.ts'
import type { Row, Suite } from '../report.ts'
import { JavaLoad } from './java-load.ts'

type Measured = Pick<Peer, 'bootstrap' | 'pids'>

/** Of each turn. The first round warms the JVMs up and does not count. */
const loads = [
  { recordBytes: 1024, bytes: 300e6 },
  { recordBytes: 65_000, bytes: 300e6 },
]

export const tlsThroughput =
  (classPath: string): Suite =>
  async ({ isQuick }) => {
    const folder = mkdtempSync(join(tmpdir(), 'lograft-bench-tls-'))
    const { settings, clientProperties } = createCertificate(folder)
    const java = new JavaLoad(classPath, clientProperties)
    const lograft = await BrokerProcess.start({ listeners: 'SSL://127.0.0.1:0', ...settings })
    try {
      const kafka = await startKafka(classPath, 1, { protocol: 'SSL', settings })
      const ours = { bootstrap: lograft.bootstrap, pids: [lograft.pid] }
      try {
        return await compare(java, ours, kafka, isQuick)
      } finally {
        await kafka.stop()
      }
    } finally {
      await Promise.all([java.stop(), lograft.stop()])
      rmSync(folder, { recursive: true, force: true })
    }
  }

async function compare(java: JavaLoad, ours: Measured, theirs: Measured, isQuick: boolean): Promise<Row[]> {
  const rows: Row[] = []
  let topics = 0
  for (const { recordBytes, bytes } of loads) {
    const records = Math.round((isQuick ? bytes / 10 : bytes) / recordBytes)
    const turn = async ({ bootstrap, pids }: Measured): Promise<Record<'produce' | 'consume', Sample>> => {
      const load = { bootstrap, topic: `tls-${++topics}`, records, recordBytes }
      await java.run('create', load)
      const produce = await sampleOf(pids, () => java.run('produce', load))
      const consume = await sampleOf(pids, () => java.run('consume', load))
      await java.run('delete', load)
      return { produce, consume }
    }
    const seen = await inTurns(isQuick ? 1 : 3, { lograft: () => turn(ours), peer: () => turn(theirs) })
    for (const work of ['produce', 'consume'] as const) {
      const samples = {
        lograft: seen.lograft.map((one) => one[work]),
        peer: seen.peer.map((one) => one[work]),
      }
      rows.push(throughputRow(`${work} over TLS, ${recordBytes} B`, samples, { speed: 1, cpu: 1 }))
    }
  }
  return rows
}

function createCertificate(folder: string) {
  const [key, certificate, keystore, clientProperties] = [
    'key.pem',
    'certificate.pem',
    'keystore.pem',
    'client.properties',
  ].map((name) => join(folder, name)) as [string, string, string, string]
  const request =
    'req -x509 -newkey rsa:2048 -nodes -days 365 -subj /CN=bench -addext subjectAltName=IP:127.0.0.1'
  execFileSync('openssl', [...request.split(' '), '-keyout', key, '-out', certificate], { stdio: 'pipe' })
  writeFileSync(keystore, readFileSync(key, 'utf8') + readFileSync(certificate, 'utf8'))
  const shared = {
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': certificate,
    'ssl.cipher.suites': 'TLS_AES_256_GCM_SHA384',
  }
  const lines = Object.entries({ 'security.protocol': 'SSL', ...shared }).map(
    ([name, value]) => `${name}=${value}\n`,
  )
  writeFileSync(clientProperties, lines.join(''))
  return {
    settings: { ...shared, 'ssl.keystore.type': 'PEM', 'ssl.keystore.location': keystore },
    clientProperties,
  }
}
