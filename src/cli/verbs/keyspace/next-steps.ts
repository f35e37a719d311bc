// What `keyspace create` says about the new keyspace's future. The CLI's default placement is
// manual, so a first keyspace would otherwise stay without an owner and without a hint.
import { commandLine } from "../../../common/base/text/command-line.ts";
import type { KeyspaceRecord } from "../../../common/wire/api.ts";

export function nextSteps({ dataKind, name, placement, replicas = 1 }: KeyspaceRecord): string[] {
  if (placement !== "auto") return grantAdvice(name);
  const lines = [
    "The cluster grants its ranges as soon as a storage node that serves it is running.",
    `  To see the owners: ${commandLine("keyspace show", [name])}`,
  ];
  if (dataKind !== "local" || replicas > 1) return lines;
  return [
    ...lines,
    "Its data is local with one copy, so the ranges of a node that stops wait for that node.",
    "  If any node may take them over, create the keyspace with --data none or --data shared.",
  ];
}

export function grantAdvice(name: string): string[] {
  const grant = commandLine("grant", [], { keyspace: name, all: true, to: "NODE" });
  const automate = commandLine("keyspace update", [name], { placement: "auto" });
  return [
    "Its placement is manual, so a range has no owner until you grant it.",
    `  To grant the ranges to a running storage node: ${grant}`,
    `  To let the cluster grant them instead: ${automate}`,
  ];
}
