/** The topic that a page shows. Every change sends its id, so that none reaches a new topic of the same name. */
export interface SeenTopic {
  readonly topic: string
  readonly topicId: string
}
