// The bash completion script, in a real bash and against the built binary.
import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { BINARY } from "../../kit/processes/builds.ts";

const SESSION = `
  cadastre() { "$NODE" "$BINARY" "$@"; }
  compopt() { echo "compopt $*"; }
  eval "$(cadastre completion bash)"
  read -r _ _ handler _ <<<"$(complete -p cadastre)"
  COMP_WORDS=(cadastre "$@")
  COMP_CWORD=$#
  "$handler" cadastre
  echo "\${#COMPREPLY[@]}: \${COMPREPLY[*]}"`;

test.each([
  [["cluster", "re"], "4: remove replace recover rebuild\n"],
  [["status", "-o", ""], "2: table json\n"],
  [["zzz"], "0: \n"],
  [["serve", "--config", ""], "compopt -o default\n0: \n"],
])("bash completes %j", (words, expected) => {
  const binary = BINARY;
  const env = { ...process.env, NODE: process.execPath, BINARY: binary };
  const output = execFileSync("bash", ["-c", SESSION, "bash", ...words], { env, encoding: "utf8" });
  expect(output).toBe(expected);
});
