// @slow runs brokers or commands in processes of their own
/** The contract against one broker: this build, or the Kafka cluster that LOGRAFT_TEST_BOOTSTRAP names. */
import t from 'tap'
import { bootstrap } from '../../support/process-cluster.ts'
import { createContext } from './context.ts'
import { contract } from './contract.ts'
import { delivery } from './delivery.ts'
import { tracing } from './tracing.ts'

const context = createContext(await bootstrap(t))
await t.test('tracing', (t) => tracing(t, context))
await t.test('delivery', (t) => delivery(t, context))
await contract(t, context)
