/**
 * Serves the registry below /contexts/NAME, for clients that know nothing of contexts but their base URL. The path is
 * rewritten before routing, so access is checked against the subject that is really meant.
 * @source io.confluent.kafka.schemaregistry.rest.filters.ContextFilter
 */
import querystring from 'node:querystring'
import { anyContext, joinSubject, parseContext } from '../../registry/subject-names.ts'

const contextPath =
  /^\/contexts\/([^/?]+)(\/(?:subjects|compatibility|schemas|config|mode|contexts|v1)(?:\/[^?]*)?)(?:\?(.*))?$/s
const subjectInPath = /^(\/(?:compatibility\/subjects|subjects|config|mode)\/)([^/]+)/

/** Rewrites /contexts/NAME/... to the plain path with the context in the subject. Other URLs stay as they are. */
export function withoutContextPath(url: string): string {
  const [, name, path = '', search = ''] = contextPath.exec(url) ?? []
  const context = name === undefined ? null : parseContext(querystring.unescape(name))
  if (context === null) return url
  const prefix = joinSubject(context)
  const missingPrefix = (subject: string): string =>
    subject.startsWith(':.') || subject.startsWith(anyContext) ? '' : prefix
  const query = new URLSearchParams(search)
  const parameter = /^\/(subjects|schemas)$/.test(path)
    ? 'subjectPrefix'
    : path.startsWith('/schemas/ids/')
      ? 'subject'
      : null
  if (parameter !== null) {
    const given = query.get(parameter) ?? ''
    query.set(parameter, missingPrefix(given) + given)
  }
  const rewritten =
    /^\/(config|mode)$/.test(path) && prefix !== ''
      ? `${path}/${encodeURIComponent(prefix)}`
      : path.replace(
          subjectInPath,
          (_, start: string, subject: string) =>
            start + encodeURIComponent(missingPrefix(querystring.unescape(subject))) + subject,
        )
  return `${rewritten}?${query.toString()}`
}
