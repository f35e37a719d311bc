/**
 * The problems of keyspaces and their ranges.
 */

import { commandLine } from "../../../common/base/text/command-line.ts";
import { counted, digits, type Words } from "./phrases.ts";

export type RangeProblem =
  | "rangesUnowned"
  | "copyAwaited"
  | "writesRefused"
  | "copiesMissing"
  | "minInSyncLow"
  | "moveStuck"
  | "importUnfinished"
  | "keyRulesDiffer"
  | "registryFull";

export const RANGE_WORDS: Readonly<Record<RangeProblem, Words>> = {
  rangesUnowned: ({ count, subject, total }) => [
    "critical",
    `keyspace ${subject}: no owner for ${digits(count)} of ${counted(total, "range")}`,
    `if this lasts, see \`${commandLine("range list", [subject], { unowned: true })}\` ` +
      "and `explain range`",
  ],
  copyAwaited: ({ count, keyspace, subject }) => [
    "critical",
    `keyspace ${keyspace}: requests to ${counted(count, "range")} wait for node ${subject}`,
    `start it, or run \`${commandLine("node remove", [subject])}\` if it is gone for good`,
  ],
  writesRefused: ({ count, subject }) => [
    "critical",
    `keyspace ${subject}: writes are refused in ${counted(count, "range")}`,
    "start or add a storage node, or lower --min-in-sync",
  ],
  copiesMissing: ({ count, subject, total }) => [
    "warning",
    `keyspace ${subject}: ${digits(count)} of ${digits(total)} copies missing`,
    "start any node that is down or add one with a mover, and follow the repair with " +
      "`cadastre move list`",
  ],
  minInSyncLow: ({ subject }) => [
    "notice",
    `keyspace ${subject}: a write may be acknowledged on one disk`,
    `require two with \`${commandLine("keyspace update", [subject], { "min-in-sync": 2 })}\``,
  ],
  moveStuck: ({ count, subject }) => [
    "warning",
    `keyspace ${subject}: ${counted(count, "move")} stuck`,
    "check the nodes' disks and transfer addresses, and see `cadastre move list`",
  ],
  importUnfinished: ({ subject }) => [
    "warning",
    `keyspace ${subject}: an import is unfinished`,
    "let it finish, run the same import again, or give it up with " +
      `\`${commandLine("data abandon", [subject])}\``,
  ],
  keyRulesDiffer: ({ subject }) => [
    "warning",
    `keyspace ${subject}: key rules differ`,
    "give every sidecar, gateway and middleware the same ones, or finish replacing a rule",
  ],
  registryFull: () => [
    "warning",
    "the registry of storage nodes is full, so new ones cannot join",
    "remove nodes that are gone with `cadastre node remove`, and check nodes.expireAfterMs",
  ],
};
