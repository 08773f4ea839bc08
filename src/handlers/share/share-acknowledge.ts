/** ShareAcknowledge. A success is returned only when the acknowledgements are durable. */

import { Refused } from '../../base/errors.ts'
import { ShareAcknowledge, shareSessionEpoch } from '../../protocol/apis/share-acknowledge.ts'
import type { ResponseInput } from '../../protocol/notation.ts'
import { handler } from '../handler.ts'
import { LeaderHints, untilSuccessorsServe } from '../records/leader-hints.ts'
import { catchRefused, type ErrorFields, noError } from '../request-parts.ts'
import { shareAcknowledgeAccess } from './access.ts'
import {
  acknowledgeAll,
  isMisdirected,
  leaderHint,
  requestedPartitions,
  sessionKeyOf,
} from './share-request.ts'

const refuse = (error: ErrorFields) => ({ ...error, responses: [] })

export const shareAcknowledgeHandler = handler(
  ShareAcknowledge,
  shareAcknowledgeAccess,
  (request, context) =>
    catchRefused<ResponseInput<typeof ShareAcknowledge>>(async () => {
      const { shareGroups } = context.broker
      const member = sessionKeyOf(request)
      if (request.shareSessionEpoch === shareSessionEpoch.open)
        throw new Refused('INVALID_SHARE_SESSION_EPOCH', 'only ShareFetch can open a share session')
      const requested = requestedPartitions(request, context)
      const session = shareGroups.session(member)
      const isLast = request.shareSessionEpoch === shareSessionEpoch.close
      if (!isLast) session.advance(request.shareSessionEpoch)
      const confirm = acknowledgeAll(requested, member, request.isRenewAck, context)
      if (isLast) shareGroups.closeSession(session, 'closed')
      const confirmed = await confirm()
      const misdirected = confirmed.filter(({ error }) => isMisdirected(error.errorCode))
      await untilSuccessorsServe(context.broker, misdirected)
      const hints = new LeaderHints(context)
      const responses = [...Map.groupBy(confirmed, ({ topicId }) => topicId)].map(([topicId, results]) => ({
        topicId,
        partitions: results.map((result) => ({
          partitionIndex: result.index,
          ...result.error,
          currentLeader: leaderHint(hints, result, result.error.errorCode),
        })),
      }))
      const acquisitionLockTimeoutMs = shareGroups.configOf(member.groupId).recordLockDurationMs
      return { ...noError, acquisitionLockTimeoutMs, responses, nodeEndpoints: hints.endpoints }
    }, refuse),
  { refuse },
)
