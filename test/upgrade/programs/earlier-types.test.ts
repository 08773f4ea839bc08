// @integration needs the build of an earlier release
import t from 'tap'
import { releaseBeforePrevious } from '../releases.ts'
import { testDeclarations } from './declarations.ts'

testDeclarations(t, releaseBeforePrevious)
