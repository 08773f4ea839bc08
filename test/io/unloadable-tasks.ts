/** The entry point of a thread whose program cannot load there. */
import { serveTasks } from '../../src/io/serve-tasks.ts'

const load = () => Promise.reject(new Error('a package is missing'))
serveTasks({ name: 'unloadable', path: '', errors: [], timeoutMs: 0, load })
