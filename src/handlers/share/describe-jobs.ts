/** DescribeJobs: the number of a share group's jobs in each state. */
import { jobsOfGroup } from '../../broker/reports/jobs/count-jobs.ts'
import { DescribeJobs } from '../../protocol/apis/describe-jobs.ts'
import { handler } from '../handler.ts'
import { noError } from '../request-parts.ts'
import { describeJobsAccess } from './access.ts'
import { askShareCoordinator } from './share-coordinator.ts'

export const describeJobsHandler = handler(
  DescribeJobs,
  describeJobsAccess,
  ({ groupId }, context) =>
    askShareCoordinator(
      context,
      groupId,
      async () => ({ ...noError, ...(await jobsOfGroup(context.broker, groupId)) }),
      (error) => ({ ...error, deadLetterTopic: null, topics: [] }),
    ),
  { isWide: true },
)
