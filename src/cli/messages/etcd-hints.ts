// Hints for people who type etcdctl commands: each names the closest Cadastre command.
// They are hints and not aliases, because the arguments and the output differ.

const NO_VALUES = "Cadastre stores who owns each key range, not values";
const BY_NODES = "storage nodes renew their own leases";

/** The longest match wins: "member list" before "member". */
const HINTS: ReadonlyMap<string, string> = new Map([
  ["member", "use `cadastre cluster members`, or see `cadastre cluster --help`"],
  ["member list", "use `cadastre cluster members`"],
  ["member add", "use `cadastre cluster add`"],
  ["member promote", "use `cadastre cluster promote`"],
  ["member remove", "use `cadastre cluster remove`"],
  ["members", "use `cadastre cluster members`"],
  ["move-leader", "use `cadastre cluster transfer-leader`"],
  ["endpoint", "use `cadastre status`"],
  ["health", "use `cadastre status`"],
  ["cluster-health", "use `cadastre status`"],
  ["alarm", "use `cadastre status`"],
  ["get", `${NO_VALUES}; \`cadastre route KEY\` shows a key's owner`],
  ["put", `${NO_VALUES}; \`cadastre grant\` assigns ranges to a node`],
  ["del", `${NO_VALUES}; see \`cadastre release\` and \`cadastre keyspace delete\``],
  ["txn", `${NO_VALUES}; \`cadastre grant\` assigns ranges to a node`],
  ["lease", `${BY_NODES}; see \`cadastre node list\` and \`cadastre range list\``],
  ["compaction", "servers compact their logs automatically"],
  ["defrag", "servers reclaim disk space automatically"],
]);

/** `words` are the command words as typed. undefined if they are not a known etcdctl command. */
export function etcdHint(words: readonly string[]): string | undefined {
  return HINTS.get(words.slice(0, 2).join(" ")) ?? HINTS.get(words[0] ?? "");
}
