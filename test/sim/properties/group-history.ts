/**
 * One group's history as the whole simulation sees it: every entry that any leader ever made, the
 * one sequence that was committed, and who takes part by it. The checkers of raft's properties
 * share it.
 */

import type { GroupId, ServerId } from "../../../src/common/base/brands.ts";
import {
  bytesToConfiguration,
  type Configuration,
} from "../../../src/directory/raft/configuration.ts";
import type { RaftCore } from "../../../src/directory/raft/core.ts";
import type { Input } from "../../../src/directory/raft/input.ts";
import type { Output } from "../../../src/directory/raft/output.ts";
import type { RaftStatus } from "../../../src/directory/raft/inspect/status.ts";
import type { Entry } from "../../../src/directory/raft/types.ts";
import { positionKey } from "./entries.ts";

/** One step of one core, observed from outside. */
export interface Step {
  readonly server: ServerId;
  readonly group: GroupId;
  readonly core: RaftCore;
  readonly before: RaftStatus;
  readonly after: RaftStatus;
  readonly input: Input;
  readonly output: Output;
  readonly trueMs: number;
}

export interface MadeEntry {
  readonly entry: Entry;
  /** Term of the entry before it; undefined: its leader's log began with it. */
  readonly prevTerm: number | undefined;
  /** When its leader stamped it, in true time. */
  readonly stampedMs: number;
}

export class GroupHistory {
  readonly group: GroupId;
  /** By index and term. */
  readonly made: Map<number, MadeEntry> = new Map();
  /** Entry i stands at i - 1. */
  readonly committed: Entry[] = [];
  /** The term in which each of them was committed: its leader's, not always the entry's. */
  readonly committedInTerm: number[] = [];

  /** The last one that is committed. */
  configuration: Configuration;
  /** Made by some leader behind it: each of them may come to be. */
  #openConfigurations: { readonly index: number; readonly configuration: Configuration }[] = [];

  /** `born`: what the group is born with. */
  constructor(group: GroupId, born: Configuration) {
    this.group = group;
    this.configuration = born;
  }

  /** Those that may be in force with somebody whose word counts. */
  get possibleConfigurations(): readonly Configuration[] {
    return [this.configuration, ...this.#openConfigurations.map((open) => open.configuration)];
  }

  get committedIndex(): number {
    return this.committed.length;
  }

  committedAt(index: number): Entry | undefined {
    return this.committed[index - 1];
  }

  madeAt(entry: Pick<Entry, "index" | "term">): MadeEntry | undefined {
    return this.made.get(positionKey(entry));
  }

  /** A leader has made an entry. */
  noteMade(made: MadeEntry): void {
    const { entry } = made;
    this.made.set(positionKey(entry), made);
    const configuration = configurationIn(entry);
    if (configuration === undefined) return;
    this.#openConfigurations.push({ index: entry.index, configuration });
  }

  /** The next entry is committed, by a leader of a term. */
  noteCommitted(entry: Entry, inTerm: number): void {
    this.committed.push(entry);
    this.committedInTerm.push(inTerm);
    const configuration = configurationIn(entry);
    if (configuration !== undefined) this.configuration = configuration;
    const isOpen = ({ index }: { readonly index: number }): boolean => index > entry.index;
    this.#openConfigurations = this.#openConfigurations.filter(isOpen);
  }

  isCommitted(entry: Entry): boolean {
    const committed = this.committedAt(entry.index);
    return committed !== undefined && committed.term === entry.term;
  }
}

function configurationIn({ kind, payload }: Entry): Configuration | undefined {
  if (kind !== "configuration") return undefined;
  const decoded = bytesToConfiguration(payload);
  return decoded.ok ? decoded.value : undefined;
}
