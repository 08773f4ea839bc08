// @integration waits for real elections
/** The contract against three brokers. */
import t from 'tap'
import { NemesisCluster } from '../../nemesis/cluster.ts'
import { createContext } from './context.ts'
import { contract } from './contract.ts'

const cluster = await NemesisCluster.start({ count: 3 })
t.teardown(() => cluster.close())
await contract(t, createContext(cluster.bootstrap))
