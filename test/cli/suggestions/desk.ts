// An operator who reads a message and types the command in it, at a cluster in memory.
import { expect } from "vitest";
import { Stage } from "../../docs/commands/stage.ts";
import { wordsOf } from "../../docs/commands/lines.ts";
import type { VirtualClusterOptions } from "../../kit/virtual/cluster.ts";
import { suggestionOf } from "./find.ts";

export interface Scenario {
  /** As `find.ts` names it. */
  readonly kind: string;
  /** The message, and what it promises. */
  readonly claim: string;
  /** Default: one server. */
  readonly cluster?: VirtualClusterOptions;
  play(desk: Desk): Promise<void>;
}

/** Longer than the default lease, so that a dead node's session has ended. */
export const LEASE_END_MS = 15_000;

export class Desk extends Stage {
  hasFoundCommand = false;
  readonly #kind: string;

  constructor({ cluster = { count: 1 }, kind }: Scenario) {
    super(cluster);
    this.#kind = kind;
    this.typed = "yes";
  }

  /** All that a command prints, whether or not it succeeds. */
  async read(line: string): Promise<string> {
    const { stderr, stdout } = await this.type(line);
    return stdout + stderr;
  }

  /** The message's command of the scenario's kind, without the program's name. */
  commandIn(message: string): string {
    const kind = this.#kind;
    const lines = message.match(/(?<=cadastre )[a-z][^`"\n]*?(?=\.?(?:[`"\n]|$))/g) ?? [];
    const line = lines.find((one) => suggestionOf(wordsOf(one)).kind === kind);
    if (line === undefined) throw new Error(`no "${kind}" is suggested in: ${message}`);
    this.hasFoundCommand = true;
    return line;
  }

  /** Runs that command. `rest` has the arguments of one that the message only names. */
  follow(message: string, rest = ""): Promise<string> {
    return this.must(`${this.commandIn(message)} ${rest}`);
  }

  /** Runs a command that cannot be undone. It first says what it will do, and asks for --yes. */
  async confirm(message: string): Promise<void> {
    const line = this.commandIn(message);
    expect((await this.type(line)).stderr).toContain("--yes");
    await this.must(`${line} --yes`);
  }

  /** Starts these nodes, and grants all of the new keyspace kv to the first unless it is auto. */
  async keyspace(options: string, ...nodeIds: string[]): Promise<void> {
    for (const id of nodeIds) await this.join(id);
    await this.must(`keyspace create kv ${options}`);
    if (nodeIds.length > 0 && !options.includes("auto"))
      await this.must(`grant --keyspace kv --all --to ${nodeIds[0]}`);
    await this.placed.pass(5_000);
    this.values.set("RANGE", await this.field("rangeId", "range list kv"));
  }

  async lose(nodeId: string): Promise<void> {
    await this.placed.kill(nodeId);
    await this.placed.pass(LEASE_END_MS);
  }

  /** Waits until the nodes themselves serve so many ranges. */
  async expectServed(counts: Record<string, number>): Promise<void> {
    await this.placed.until(counts, 60_000);
    expect(this.placed.counts()).toEqual(counts);
  }
}
