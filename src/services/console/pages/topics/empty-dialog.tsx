/** Asks before a topic is emptied, or says why its cleanup policy forbids that. */
import type { ComponentChildren } from 'preact'
import { emptyingObstacle } from '../../../../operations/trim/obstacle.ts'
import { useRoute } from '../../api/call.ts'
import { DeleteDialog } from '../../ui/delete-button.tsx'
import { Dialog } from '../../ui/dialog.tsx'

interface EmptyDialogProps {
  readonly topic: string
  readonly onEmpty: () => Promise<void>
  readonly onClose: () => void
  readonly children: ComponentChildren
}

export function EmptyDialog({ topic, onEmpty, onClose, children }: EmptyDialogProps) {
  // Without DescribeConfigs the policy is unknown, and the broker decides after the confirmation.
  const configs = useRoute('GET /api/topics/:topic/configs', { params: { topic } }).value
  const policy = configs?.find(({ name }) => name === 'cleanup.policy')?.value ?? ''
  const obstacle = emptyingObstacle(policy.split(',').map((one) => one.trim()))
  if (obstacle !== null)
    return (
      <Dialog title="Empty topic" onClose={onClose}>
        <div class="dialog-body">
          <p>
            <b class="text">{topic}</b> cannot be emptied: {obstacle}.
          </p>
        </div>
      </Dialog>
    )
  return (
    <DeleteDialog verb="Empty" kind="topic" typedName={topic} onDelete={onEmpty} onClose={onClose}>
      {children}
    </DeleteDialog>
  )
}
