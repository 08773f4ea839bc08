/**
 * The handshake of two brokers. The one that has opened the connection begins, and may send messages after
 * the last proof.
 *
 *     dialer   --- hello ------------>  acceptor
 *              <-- welcome, proof ----
 *              --- proof ------------>
 *
 * Either side may send `refusal` instead, and closes the connection. These layouts are older than the version
 * that they negotiate, so they only change by tagged fields.
 *
 * A proof shows that a broker knows the secret of the cluster: HMAC-SHA256 with the secret as its key, over
 * the role of the broker ('dialer' or 'acceptor') and the heads of hello and welcome. Each of them has a new
 * nonce, so that a proof is useless on another connection, and to the other side. Without a secret it is
 * empty.
 */
import { bool, bytes, int8, int16, int32, layout, string, uuid } from '../notation.ts'

const allVersions = { versions: [0, 0], flexible: 0 } as const

/**
 * A broker opens two connections to each other broker, so that nothing large delays what is sent on the
 * control connection. Forwarded connections are opened on demand (envelope.ts). An admission connection carries
 * one request, of a broker that the others may not accept as a peer (broker/admission).
 */
export const connectionKinds = { control: 0, data: 1, forwarded: 2, admission: 3 } as const

/** In `hello.to` of an admission connection: whichever broker has this address. */
export const anyNode = -1

/** The feature level of the sender's cluster, and the highest that the sender supports. */
const levels = { level: int16.tag(0), maxLevel: int16.tag(1) } as const

/** See `BrokerIdentity` in peers/handshake.ts. */
const standing = { diskEpoch: int32.tag(3), recoveries: int32.tag(4), recoveryId: string.tag(5) } as const

/** Identifies the sender's process (peers/peer-runs.ts). */
const runId = string.tag(6)

export const hello = layout(
  {
    minVersion: int16,
    maxVersion: int16,
    /** '' until the cluster has formed. */
    clusterId: string,
    nodeId: int32,
    /**
     * Created with the data directory, so that a broker whose disk was wiped is known to be another one.
     */
    diskId: uuid,
    /** The node id that the dialer expects at this address. */
    to: int32,
    connectionKind: int8,
    /** The largest frame that the sender accepts. */
    frameBytesMax: int32,
    nonce: bytes,
    /** Where the dialer accepts connections itself; null: it does not tell. */
    host: string.nullable,
    port: int32,
    ...levels,
    ...standing,
    runId,
  },
  { ...allVersions, name: 'hello' },
)

export const welcome = layout(
  {
    version: int16,
    clusterId: string,
    nodeId: int32,
    diskId: uuid,
    frameBytesMax: int32,
    nonce: bytes,
    ...levels,
    /** Always true. The field is part of a released layout. */
    acceptsForwarded: bool.tag(2),
    ...standing,
    runId,
  },
  { ...allVersions, name: 'welcome' },
)

export const proof = layout({ proof: bytes }, { ...allVersions, name: 'proof' })

/** Has no details: an unknown broker must not learn what this one knows. */
export const refusal = layout({ reason: int8 }, { ...allVersions, name: 'refusal' })

export const refusalReasons = {
  version: 1,
  cluster: 2,
  node: 3,
  disk: 4,
  address: 5,
  secret: 6,
  contested: 7,
  duplicate: 8,
} as const
