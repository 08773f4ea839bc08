// @slow waits for real elections
/** The contract against three brokers. */
import t from 'tap'
import { startProcessCluster } from '../../support/process-cluster.ts'
import { createContext } from './context.ts'
import { contract } from './contract.ts'

const cluster = await startProcessCluster({ count: 3 }, t)
await contract(t, createContext(cluster.bootstrap))
