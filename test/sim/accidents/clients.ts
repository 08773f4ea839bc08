import type { Plan } from '../plan.ts'

/** One slow producer. The other clients check promises that a rollback breaks, such as that an offset stays in range. */
export const accidentClients: Plan['clients'] = {
  producers: 1,
  slowdown: 5,
  rawProducers: 0,
  readers: 0,
  offsetCommitters: 0,
  groupMembers: 0,
  offsetListers: 0,
  metadataReaders: 0,
  deletesRecords: false,
  managesTopics: false,
  codecs: ['none'],
}
