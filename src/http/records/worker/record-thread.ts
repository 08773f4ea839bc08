import { serveTasks } from '../../../io/serve-tasks.ts'
import { recordProgram } from '../record-program.ts'

serveTasks(recordProgram)
