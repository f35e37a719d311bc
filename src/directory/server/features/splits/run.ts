/**
 * The steps of a shard split, as the parent's leader drives them (decision 0047). Each is one
 * idempotent entry, proposed only after the one before it is known to have committed. So a new
 * leader can start over, and a deposed one does no harm.
 */

import { ROOT_GROUP, type Revision } from "../../../../common/base/brands.ts";
import type { MachineRequest } from "../../../machine/common/feature.ts";
import type { RootCommand } from "../../../machine/root/commands.ts";
import type { ShardSplit } from "../../../machine/root/types.ts";
import type { ShardResult } from "../../../machine/shard/answers.ts";
import type { ShardCommand } from "../../../machine/shard/commands.ts";
import { hasWholeSpan } from "../../../machine/shard/split/child.ts";
import { freezeSpan } from "../../../machine/shard/split/frozen-span.ts";
import type { GroupAccess } from "../../../replica/requests/group-access.ts";
import type { ShardGroup } from "../../groups/cluster-groups.ts";
import type { Serving } from "../serving.ts";
import { SpanCopy } from "./copy.ts";
import { HEAD_START } from "./plan.ts";

const STEP_TIMEOUT_MS = 1_000;
/** Some tens of milliseconds of work. */
const OPEN_SLICE = 10_000;
const STEP_TRIES = 5;
/** A span that keeps changing is fenced after this many rounds, and pauses a little longer. */
const ROUNDS_MAX = 5;

/** A group did not answer, or another leader has taken over. The split is resumed later. */
export class SplitInterrupted extends Error {}

export class SplitRun {
  readonly #groups: Serving;
  readonly #split: ShardSplit;
  readonly #parent: ShardGroup;
  readonly #child: ShardGroup;

  constructor(groups: Serving, split: ShardSplit, shards: Record<"parent" | "child", ShardGroup>) {
    this.#groups = groups;
    this.#split = split;
    this.#parent = shards.parent;
    this.#child = shards.child;
  }

  /** Returns why the split had to be abandoned; undefined: it is finished. */
  async run(): Promise<string | undefined> {
    const { child } = this.#split;
    const why = hasWholeSpan(this.#child.state) ? undefined : await this.#handOver();
    if (why !== undefined) {
      await this.#tellRoot({ kind: "abandonSplit", child, why });
      return why;
    }
    const rootRevision = await this.#tellRoot({ kind: "switchSplit", child });
    const open = { kind: "openSpan", rootRevision, rangeCount: OPEN_SLICE } as const;
    let answered;
    do answered = await this.#tell(this.#child, open);
    while (answered === "spanOpening");
    await this.#tell(this.#parent, { kind: "endSplit", group: child });
    await this.#tellRoot({ kind: "finishSplit", child });
    return undefined;
  }

  /** Brings the whole span to the child, or returns why that cannot be. */
  async #handOver(): Promise<string | undefined> {
    const { child: group, endKey, firstRevision, keyspaceId, phase, startKey } = this.#split;
    const parent = this.#parent;
    const span = { keyspaceId, startKey, endKey, group };
    const { result, revision } = await this.#submit(parent.access, { kind: "sealSpan", ...span });
    if (result.kind === "refused")
      return this.#groups.errors.shard[result.reason].text(result.subject);
    // A deposed leader may be behind. It would copy nothing, and leave the whole span to the pause.
    if (parent.state.revision < revision) throw new SplitInterrupted("this replica lacks the seal");
    const copy = new SpanCopy(revision, (part) => this.#tell(this.#child, part));
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const { keyspaces, seal } = parent.state;
      const ranges = seal?.group === group ? keyspaces.get(keyspaceId)?.ranges : undefined;
      if (ranges === undefined || (await copy.send(freezeSpan(ranges, span))) <= 1) break;
    }
    if (phase === "copying" && parent.state.revision + HEAD_START > firstRevision) {
      return "the split took too long; start it again";
    }
    await this.#tellRoot({ kind: "commitSplit", child: group });
    await this.#tell(parent, { kind: "fenceSpan", group });
    const { handedOn, outbound } = parent.state;
    const isFenced = handedOn.at(-1)?.group === group;
    if (!isFenced) throw new SplitInterrupted("this replica has not applied the fence");
    // Without it, the child is open already, and this server's replica of the child is behind.
    if (outbound !== undefined) await copy.send(outbound.ranges, outbound.items);
    return undefined;
  }

  async #tellRoot(command: RootCommand): Promise<Revision> {
    const { result, revision } = await this.#submit(this.#groups.root, command);
    if (result.kind === "refused")
      throw new SplitInterrupted(`group ${ROOT_GROUP}: ${result.reason}`);
    return revision;
  }

  async #tell({ access }: ShardGroup, command: ShardCommand): Promise<ShardResult["kind"]> {
    const { result } = await this.#submit(access, command);
    if (result.kind === "refused")
      throw new SplitInterrupted(`group ${access.group}: ${result.reason}`);
    return result.kind;
  }

  async #submit<Command, Answer, Event>(
    access: GroupAccess<MachineRequest<Command>, Answer, Event>,
    command: NoInfer<Command>,
  ): Promise<Answer> {
    for (let tries = 1; ; tries++) {
      const outcome = await access.submit({ requestId: undefined, command }, STEP_TIMEOUT_MS);
      if (outcome.kind === "applied") return outcome.answer;
      if (tries === STEP_TRIES || !this.#parent.access.isLeader) {
        throw new SplitInterrupted(`group ${access.group}: ${outcome.reason}`);
      }
    }
  }
}
