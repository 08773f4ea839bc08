// @needs previous
import t from 'tap'
import { previousRelease } from '../releases.ts'
import { testDeclarations } from './declarations.ts'
import { checkManual } from './static-checks.ts'

testDeclarations(t, previousRelease)
checkManual(t, previousRelease)
