import type { Executor } from '../../executor/executor.ts'
import type { GroupVolatile } from '../../machines/groups/apply.ts'
import type { GroupChange } from '../../machines/groups/changes.ts'
import type { GroupCommand, GroupReplies } from '../../machines/groups/commands.ts'
import type { GroupsState } from '../../machines/groups/state.ts'

/** The coordinator of the groups of one partition. */
export type GroupExecutor = Executor<GroupsState, GroupCommand, GroupChange, GroupVolatile, GroupReplies>
