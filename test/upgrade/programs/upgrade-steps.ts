/** Edits a program of the previous release as the changelog tells its users to. No other change may be needed. */
export function withUpgradeSteps(code: string): string {
  // The `snapshot` option of a table requires `name` and `keepHistory`. Only that option begins with these properties.
  return code.replace(/(?<=\bsnapshot(?::| =) \{)(?=\s+(?:name|every|version):)[^}]*/g, (options) => {
    const name = options.includes('name:') ? '' : " name: 'default',"
    const keepHistory = options.includes('keepHistory:') ? '' : ' keepHistory: false,'
    return name + keepHistory + options
  })
}
