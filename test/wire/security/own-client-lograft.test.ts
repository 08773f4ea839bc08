// @slow starts a broker process
import t from 'tap'
import { patienceMs } from '../../support/java.ts'
import { testOwnClient } from './own-client.ts'
import { startLograft } from './start.ts'

t.setTimeout(4 * patienceMs)
testOwnClient(t, await startLograft(t))
