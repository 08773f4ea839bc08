/**
 * The scripts for the shells. Each passes what has been typed to `lograft completion`, and reads lines: `files`,
 * `names` or `described`, and then the candidates. Anyone who can join a group chooses its name, so no script evaluates
 * or expands a candidate, as `compgen -W` would.
 */
export const completionScripts = {
  bash: `_lograft() {
  local kind candidate
  COMPREPLY=()
  {
    read -r kind
    while IFS= read -r candidate; do COMPREPLY+=("$candidate"); done
  } < <(command lograft completion bash --word="\${COMP_LINE:0:COMP_POINT}" --word="$2" </dev/null 2>/dev/null)
  [[ $kind == files ]] || compopt +o default 2>/dev/null
  return 0
}
complete -o default -F _lograft lograft
`,
  zsh: `#compdef lograft
_lograft() {
  local -a typed lines
  typed=("\${(@Q)words[1,CURRENT-1]}" "$PREFIX")
  lines=("\${(@f)$(command lograft completion zsh "--word=\${^typed[@]}" </dev/null 2>/dev/null)}")
  local kind=$lines[1]
  shift lines
  compset -P 1 '--*='
  case $kind in
    files) _files ;;
    names) compadd -a lines ;;
    described) _describe lograft lines ;;
    *) return 1 ;;
  esac
}
if [[ $funcstack[1] == _lograft ]]; then _lograft "$@"; else compdef _lograft lograft; fi
`,
  fish: `function __lograft_complete
  set -l current (commandline -ct)
  set -l lines (command lograft completion fish --word=(commandline -opc) --word="$current" </dev/null 2>/dev/null)
  set -l flag (string match -r -- '^--[^=]*=' "$current")
  if test "$lines[1]" = files
    set lines files (__fish_complete_path (string replace -r -- '^--[^=]*=' '' "$current"))
  end
  set -e lines[1]
  for line in $lines
    printf '%s%s\\n' "$flag" $line
  end
end
complete -c lograft -f -a '(__lograft_complete)'
`,
} as const

export type CompletedShell = keyof typeof completionScripts
