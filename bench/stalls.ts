import { once } from 'node:events'
import { resolve } from 'node:path'
import { Worker } from 'node:worker_threads'
import { argumentsOf } from './arguments.ts'
import { BrokerProcess, builtExecutable } from './broker-process.ts'
import { type HeavyRequest, heavyRequests } from './stalls/requests.ts'

const usage = `
The longest stall of the Kafka port during each heavy HTTP request, in ms: the longest wait for ApiVersions, sent every millisecond.

    npm run bench:stalls
    npm run bench:stalls -- --build FOLDER      also measures the built checkout in FOLDER
    npm run bench:stalls -- --quick             a tenth of the sizes
`

interface Measured {
  readonly stallMs: number
  readonly requestMs: number
  readonly status: number
}

async function send(
  { http }: BrokerProcess,
  { path, body, type }: Omit<HeavyRequest, 'name'>,
): Promise<number> {
  const init =
    body === undefined
      ? {}
      : { method: 'POST', headers: { 'content-type': type ?? 'application/json' }, body }
  const response = await fetch(http + path, init)
  await response.arrayBuffer()
  return response.status
}

async function measure(broker: BrokerProcess, request: HeavyRequest): Promise<Measured> {
  const probe = new Worker(new URL('./stalls/probe.js', import.meta.url), { workerData: broker.bootstrap })
  const longestWaitMs = async (): Promise<number> => {
    probe.postMessage(null)
    return (await once(probe, 'message'))[0]
  }
  try {
    await longestWaitMs()
    const startMs = performance.now()
    const status = await send(broker, request)
    const requestMs = performance.now() - startMs
    return { stallMs: await longestWaitMs(), requestMs, status }
  } finally {
    await probe.terminate()
  }
}

async function measureAll(executable: string, requests: readonly HeavyRequest[]): Promise<Measured[]> {
  const start = (folder?: string) => BrokerProcess.start({}, folder, ['--http-port', '0'], executable)
  let broker = await start()
  try {
    // The first use of a route loads and compiles code, whatever the size of the request.
    for (const request of warmUp) await send(broker, request)
    const measured: Measured[] = []
    for (const request of requests) {
      for (const setup of request.setup ?? []) {
        const status = await send(broker, setup)
        if (status >= 300) throw new Error(`${setup.path} has failed with status ${status}`)
      }
      if (request.afterRestart) {
        await broker.stop({ keepData: true })
        broker = await start(broker.folder)
        await send(broker, { path: '/api/topics' })
      }
      measured.push(await measure(broker, request))
    }
    return measured
  } finally {
    await broker.stop()
  }
}

const warmUp = heavyRequests(0.0001)
  .filter(({ setup, path }) => setup === undefined || path.startsWith('/api'))
  .map((request) => ({ ...request, path: request.path.replace(/(subjects|topics)\/(\w+)/, '$1/warm-$2') }))

const { build, quick } = argumentsOf(usage, {
  build: { type: 'string' },
  quick: { type: 'boolean', default: false },
})
process.env.LOGRAFT_LOG_LEVEL ??= 'warn'
const requests = heavyRequests(quick ? 0.1 : 1)
const ours = await measureAll(builtExecutable, requests)
const theirs =
  build === undefined ? [] : await measureAll(resolve(build, 'build/bundle/cli/lograft.js'), requests)

const rounded = (ms: number): number => Math.round(ms * 10) / 10
const columns = (prefix: string, { stallMs, requestMs, status }: Measured) => ({
  [`${prefix}stall`]: status === 200 ? rounded(stallMs) : `status ${status}`,
  [`${prefix}request`]: rounded(requestMs),
})
const rows = ours.map((one, at) => {
  const other = theirs[at]
  const ratio = other?.status === 200 &&
    one.status === 200 && { ratio: Number((one.stallMs / other.stallMs).toFixed(2)) }
  return [requests[at]?.name, { ...columns('', one), ...(other && columns('other ', other)), ...ratio }]
})
console.table(Object.fromEntries(rows))
