import { discardHistories } from '../../broker/discard-histories.ts'
import { onTopic } from '../../protocol/acl.ts'
import { DiscardHistories } from '../../protocol/apis/discard-histories.ts'
import { handler } from '../handler.ts'
import { catchRefused, noError } from '../request-parts.ts'
import { discardHistoriesAccess } from './access.ts'

export const discardHistoriesHandler = handler(
  DiscardHistories,
  discardHistoriesAccess,
  ({ topicId, histories, validateOnly }, { broker, permissions }) => {
    const mayDelete = (name: string): boolean => permissions?.check(onTopic('Delete', name)) ?? true
    return catchRefused(
      () => discardHistories(broker, topicId, histories, mayDelete, validateOnly).then(() => noError),
      (error) => error,
    )
  },
)
