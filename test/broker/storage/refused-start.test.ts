import { cpSync, existsSync, readdirSync, readlinkSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { startCluster } from '../../../src/embedded/embedded.ts'
import { startBroker } from '../../../src/main.ts'
import { settingsOf } from '../../settings.ts'
import { clusterLog } from './simulated-cluster.ts'

const skip = !existsSync('/proc/self/fd') && 'needs /proc'

t.test(
  'a start that is refused after it has read the write-ahead log leaves no file open',
  { skip },
  async (t) => {
    const folder = t.testdir()
    const [dataDir, crashed] = [join(folder, 'running'), join(folder, 'crashed')]
    const cluster = await startCluster({ dataDir, topics: ['t'] })
    const client = new Client({ bootstrap: cluster.bootstrap })
    const producer = client.producer()
    for (const value of ['a', 'b']) await producer.send({ topic: 't', value })
    const isKept = (path: string) => !path.endsWith('/lock') && !path.endsWith(`${clusterLog}/journal`)
    cpSync(dataDir, crashed, { recursive: true, filter: isKept })
    await client.close()
    await cluster.stop()
    rmSync(dataDir, { recursive: true })

    const options = {
      nodeId: 1,
      host: '127.0.0.1',
      port: 0,
      advertised: null,
      settings: settingsOf({}),
      onEvent: () => {},
    }
    await t.rejects(startBroker({ ...options, dataDir: join(crashed, 'node-1') }), {
      name: 'DataFolderRefused',
    })
    const open = readdirSync('/proc/self/fd')
      .map((fd) => `/proc/self/fd/${fd}`)
      .flatMap((link) => (existsSync(link) ? readlinkSync(link) : []))
    t.strictSame(
      open.filter((path) => path.startsWith(crashed)),
      [],
    )
  },
)
