/** Sends an error of the schema registry in the format that its clients expect. */
import type { FastifyReply } from 'fastify'
import type { RegistryError } from '../../registry/errors.ts'

export function sendRegistryError(
  reply: FastifyReply,
  { status, errorCode, message }: RegistryError,
): FastifyReply {
  return reply.code(status).send({ error_code: errorCode, message })
}
