// The completion script of each shell. A script knows no commands. It passes the typed words to
// `cadastre completion words`, so it stays correct after an upgrade.

/** The reply that asks the shell for file names. Other replies are "word<TAB>text" lines. */
export const FILES = ":files";

const BASH = `# bash completion for cadastre
_cadastre() {
  local word rest
  COMPREPLY=()
  while IFS=$'\\t' read -r word rest; do
    if [[ $word == ${FILES} ]]; then
      compopt -o default 2>/dev/null
    else
      COMPREPLY+=("$word")
    fi
  done <<<"$("\${1/#\\~/$HOME}" completion words -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)"
  [[ -n \${COMPREPLY[0]-} ]] || COMPREPLY=()
}
complete -F _cadastre cadastre
`;

const ZSH = `#compdef cadastre
_cadastre() {
  local -a lines
  lines=(\${(f)"$(\${~words[1]} completion words -- "\${(@)words[2,CURRENT]}" 2>/dev/null)"})
  if [[ $lines[1] == ${FILES} ]]; then
    compset -P '--*='
    _files
  else
    lines=("\${(@)lines/$'\\t'/:}")
    _describe cadastre lines
  fi
}
if [[ $funcstack[1] == _cadastre ]]; then _cadastre "$@"; else compdef _cadastre cadastre; fi
`;

const FISH = `# fish completion for cadastre
function __cadastre_complete
    set -l words (commandline -opc)
    set -l typed (commandline -ct)
    set -l program $words[1]
    set -e words[1]
    set -l lines ($program completion words -- $words "$typed" 2>/dev/null)
    if test "$lines[1]" = ${FILES}
        set -l flag (string match -r -- '^--[^=]*=' "$typed")
        set -l path (string replace -r -- '^--[^=]*=' '' "$typed")
        string join \\n -- "$flag"(__fish_complete_path "$path")
    else
        string join \\n -- $lines
    end
end
complete -c cadastre -f -a '(__cadastre_complete)'
`;

export interface ShellScript {
  readonly script: string;
  /** The line for the shell's start-up file. */
  readonly setUp: string;
}

export const SHELLS: Readonly<Record<string, ShellScript>> = {
  bash: { script: BASH, setUp: 'add `eval "$(cadastre completion bash)"` to ~/.bashrc' },
  zsh: { script: ZSH, setUp: 'add `eval "$(cadastre completion zsh)"` to ~/.zshrc after compinit' },
  fish: {
    script: FISH,
    setUp: "add `cadastre completion fish | source` to ~/.config/fish/config.fish",
  },
};
