// What the verbs of `cadastre move` do.
// Each calls the Moves service, and `--wait` then polls the move until its destination has
// accepted.
import { FIRST_SHARD, type GroupId, type Revision } from "../../../common/base/brands.ts";
import { printableLine } from "../../../common/base/text/printable.ts";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import { expectedOf } from "../../../library/client/expected-range.ts";
import type { Header, Move, PartialAnswer } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { findRange } from "../bounds/find-range.ts";
import type { CliContext } from "../../context.ts";
import { KeyspaceKinds } from "../directory/keyspace-kinds.ts";
import { notePartial, unavailableText } from "../directory/partial.ts";
import type { KeyOptions } from "../directory/positions.ts";
import { CliError } from "../../messages/failure.ts";
import { poll } from "../../messages/follow-up.ts";
import { durationToText } from "../../render/duration.ts";
import { tableLines } from "../../render/table.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { MOVE_COLUMNS, moveJson, moveLines, moveRow, progressLine } from "./move-view.ts";
import { listShardGroups } from "../directory/keyspaces.ts";
import { asCoordinationError } from "../../../library/client/errors.ts";

const POLL_MS = 100;
const RUNNING_STEPS = new Set(["prepare", "copy", "catchUp", "handOver", "cutover"]);

export interface StartOptions extends KeyOptions {
  readonly to: string;
  readonly from?: string;
  readonly maxRate?: number;
  readonly settle?: number;
  readonly abortAfter?: number;
  readonly allowSameZone?: boolean;
  readonly reason?: string;
  readonly wait?: boolean;
}

export interface MoveOptions {
  readonly shard?: GroupId;
  readonly wait?: boolean;
}

export interface ListOptions {
  readonly shard?: GroupId;
  readonly keyspace?: string;
  readonly unfinished?: boolean;
}

interface Answer {
  readonly header: Header;
  readonly move: Move;
}

type Ask = (client: Client, call: CallOptions) => Promise<Answer>;

export class MoveVerbs {
  readonly #world: VerbWorld;
  readonly #context: CliContext;

  constructor(world: VerbWorld, context: CliContext) {
    this.#world = world;
    this.#context = context;
  }

  start(range: string, options: StartOptions): Promise<void> {
    const ask: Ask = async (client, call) => {
      const { descriptor } = await findRange(client, range, options, call);
      const request = {
        ...expectedOf(descriptor),
        group: descriptor.group,
        toNodeId: options.to,
        fromNodeId: options.from,
        maxBytesPerSecond: options.maxRate,
        settleMs: options.settle,
        timeoutMs: options.abortAfter,
        reason: options.reason,
        allowSameZone: options.allowSameZone,
      };
      return client.moves.startMove(request, call);
    };
    return this.#show(ask, options.wait === true, summary);
  }

  get(moveId: Revision, { shard, wait = false }: MoveOptions): Promise<void> {
    const ask: Ask = async (client, call) =>
      client.moves.getMove(
        { moveId, group: shard ?? (await shardOfMove(client, moveId, call)) },
        call,
      );
    return this.#show(ask, wait);
  }

  abort(moveId: Revision, { shard }: MoveOptions): Promise<void> {
    const ask: Ask = async (client, call) =>
      client.moves.abortMove(
        { moveId, group: shard ?? (await shardOfMove(client, moveId, call)) },
        call,
      );
    return this.#show(ask, false, summary);
  }

  reverse(moveId: Revision, { shard, wait = false }: MoveOptions): Promise<void> {
    const ask: Ask = async (client, call) =>
      client.moves.reverseMove(
        { moveId, group: shard ?? (await shardOfMove(client, moveId, call)) },
        call,
      );
    return this.#show(ask, wait, summary);
  }

  async list({ keyspace, unfinished: unfinishedOnly = false, shard }: ListOptions): Promise<void> {
    const context = this.#context;
    await withConnection(this.#world, context, async ({ client }, call) => {
      const moves: Move[] = [];
      const { unavailableGroups } =
        (shard ?? keyspace) === undefined ? await askShards(client, call) : {};
      for (const group of shard ? [shard] : await listShardGroups(client, call, keyspace)) {
        if (unavailableGroups?.includes(group)) continue;
        const filter = { keyspace, unfinishedOnly, group };
        let afterMoveId: Revision | undefined;
        do {
          const page = await client.moves.listMoves({ ...filter, afterMoveId }, call);
          moves.push(...page.moves);
          afterMoveId = page.hasMore ? page.moves.at(-1)?.moveId : undefined;
        } while (afterMoveId !== undefined);
      }
      const kinds = new KeyspaceKinds(client, call);
      await kinds.learn(moves.map((move) => move.keyspace));
      context.print({
        json: () => ({
          moves: moves.map((move) => moveJson(move, kinds.kindOf(move.keyspace))),
          unavailableGroups,
        }),
        text: () =>
          moves.length === 0
            ? "No moves."
            : tableLines(MOVE_COLUMNS, moves.map(moveRow), context.options).join("\n"),
      });
      notePartial(context, { unavailableGroups });
    });
  }

  async #show(ask: Ask, waits: boolean, toText?: (move: Move) => string): Promise<void> {
    await withConnection(this.#world, this.#context, async ({ client }, call) => {
      const first = await ask(client, call);
      const move = waits ? await this.untilTakenOver(client, first, call) : first.move;
      const kinds = new KeyspaceKinds(client, call);
      await kinds.learn([move.keyspace]);
      const kind = kinds.kindOf(move.keyspace);
      this.#context.print({
        json: () => moveJson(move, kind),
        text: () => toText?.(move) ?? moveLines(move, kind).join("\n"),
      });
    });
  }

  async untilTakenOver(client: Client, first: Answer, call: CallOptions): Promise<Move> {
    const context = this.#context;
    let { move } = first;
    const { moveId } = move;
    context.note(`Waiting for move ${moveId}. It goes on if you interrupt this command.`);
    try {
      for (let lastStep = ""; RUNNING_STEPS.has(move.step);) {
        if (context.stderr.columns !== undefined) context.showProgress(progressLine(move));
        else if (move.step !== lastStep) context.note(progressLine(move));
        lastStep = move.step;
        await this.#world.sleep(POLL_MS);
        ({ move } = await poll(context, `move ${moveId} has begun`, () =>
          client.moves.getMove({ moveId, group: first.header.group }, call),
        ));
      }
    } finally {
      context.showProgress("");
    }
    if (move.step !== "aborted") return move;
    throw new CliError({
      message: `move ${moveId} was aborted: ${move.reason}`,
      remedy: "nothing was moved; start it again when the cause is gone",
      exit: EXIT.conflict,
    });
  }
}

function summary(move: Move): string {
  const { fromNodeId, moveId, rangeId, reason, step, toNodeId } = move;
  const what = `${move.purpose === "owner" ? "range" : "a replica of range"} ${rangeId}`;
  const way = `${what}${fromNodeId === undefined ? "" : ` from ${fromNodeId}`} to ${toNodeId}`;
  if (step === "aborted") return `Move ${moveId} of ${way} is aborted: ${printableLine(reason)}.`;
  if (RUNNING_STEPS.has(step)) {
    return `Started move ${moveId} of ${way}. Follow it with \`cadastre move get ${moveId}\`.`;
  }
  const moved = `Moved ${way} in ${durationToText(move.elapsedMs)}`;
  if (step !== "settle") return `${moved}${reason === "" ? "" : `, but ${reason}`}.`;
  return (
    `${moved}. \`cadastre move reverse ${moveId}\` takes it back within the next ` +
    `${durationToText(move.deadlineInMs)}.`
  );
}

/** A move's id is a revision of its shard, so two shards can have moves with the same id. */
async function shardOfMove(client: Client, moveId: Revision, call: CallOptions): Promise<GroupId> {
  const groups = await listShardGroups(client, call);
  const message = groups.length > 1 ? unavailableText(await askShards(client, call)) : undefined;
  if (message !== undefined) {
    const remedy = "add --shard, because each shard numbers its own moves";
    throw new CliError({ message, remedy, exit: EXIT.unavailable });
  }
  const found: GroupId[] = [];
  for (const group of groups.length > 1 ? groups : []) {
    try {
      found.push((await client.moves.getMove({ moveId, group }, call)).header.group);
    } catch (error) {
      if (asCoordinationError(error).reason !== "NOT_FOUND") throw error;
    }
  }
  if (found.length <= 1) return found[0] ?? FIRST_SHARD;
  throw new CliError({
    message: `metadata shards ${found.join(" and ")} each have a move ${moveId}`,
    remedy: "add --shard; `cadastre shard list` shows what each shard holds",
    exit: EXIT.usage,
  });
}

/** Finds out which shards do not answer. */
function askShards(client: Client, call: CallOptions): Promise<PartialAnswer> {
  return client.keyspaces.listKeyspaces({ pageSize: 1, allowPartial: true }, call);
}
