/**
 * The features of Kafka whose levels a cluster agrees on. With transaction.version 2 clients leave it to the
 * leaders of partitions to add them to a transaction, and each transaction has an epoch of its own (KIP-890).
 * Clients that do not know it are served as well, so there is no need for another level. The other features
 * are at level 0, which is the protocol without them.
 * @source KIP-584, KIP-1022
 */
export const supportedFeatures = [
  { name: 'group.version', minVersion: 0, maxVersion: 0 },
  { name: 'kraft.version', minVersion: 0, maxVersion: 0 },
  { name: 'transaction.version', minVersion: 2, maxVersion: 2 },
]

/** Features at level 0 are not listed. */
export const finalizedFeatures = supportedFeatures
  .filter(({ maxVersion }) => maxVersion > 0)
  .map(({ name, maxVersion }) => ({ name, maxVersionLevel: maxVersion, minVersionLevel: maxVersion }))

/** Clients take the features with the highest epoch, and the levels never change. */
export const finalizedFeaturesEpoch = 0
