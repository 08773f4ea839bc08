/** Certificates and keys as they arrive through environment variables, YAML, JSON and the clipboard. */
import { InvalidArgument } from './errors.ts'

const block = /-----BEGIN ([A-Z\d ]+)-----(.*?)-----END \1-----/gs
/** The headers of a key that is encrypted in OpenSSL's traditional format. */
const encryptionHeaders = /^\s*(Proc-Type: \S+)\s+(DEK-Info: \S+)/

/**
 * Returns the blocks of a PEM text in the form that OpenSSL reads. Their line breaks may be escaped, indented or
 * replaced by blanks.
 * @param what names the option. No message quotes the text, which may be a key.
 * @throws InvalidArgument
 */
export function pemBlocks(what: string, content: string | Uint8Array): string[] {
  const given = typeof content === 'string' ? content : new TextDecoder().decode(content)
  const text = given.replace(/\\+[rn]/g, '\n')
  const begun = text.split('-----BEGIN ').length - 1
  // OpenSSL ignores text that is not PEM, so a path given by mistake would fail later as an untrusted certificate.
  if (begun === 0)
    throw new InvalidArgument(
      `${what} is not in PEM format: pass the content of the file, not its name, and neither base64 nor UTF-16`,
    )
  const blocks = [...text.matchAll(block)].map(([, label, body = '']) => {
    const [headers = '', ...fields] = encryptionHeaders.exec(body) ?? []
    const lines =
      body
        .slice(headers.length)
        .replace(/\s/g, '')
        .match(/.{1,64}/g) ?? []
    const preamble = fields.length === 0 ? [] : [...fields, '']
    return [`-----BEGIN ${label}-----`, ...preamble, ...lines, `-----END ${label}-----\n`].join('\n')
  })
  if (blocks.length < begun) throw new InvalidArgument(`${what} is incomplete: a BEGIN line has no END line`)
  return blocks
}
