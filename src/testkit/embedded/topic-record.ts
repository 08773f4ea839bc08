/** What `cluster.records` returns. */

export interface TopicRecord<Data = Buffer> {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** In ms since 1970. */
  readonly timestamp: number
  readonly key: Data | null
  /** null is a tombstone. */
  readonly value: Data | null
  readonly headers: readonly { readonly key: string; readonly value: Data | null }[]
}

/** A record that was read with the encoding 'schema'. */
export interface SchemaDecodedRecord<Value = unknown, Key = unknown>
  extends Omit<TopicRecord<string | Buffer>, 'key' | 'value'> {
  readonly key: Key | null
  readonly value: Value | null
}
