/** The entry point of the registry's worker thread. */
import { serveTasks } from '../io/serve-tasks.ts'
import { schemaProgram } from './schema-program.ts'

serveTasks(schemaProgram)
