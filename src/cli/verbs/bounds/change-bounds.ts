// Splits and merges as an operator wants them: the owner is asked first, its answer is waited for,
// and one that does not answer in time holds nothing up (decision 0018).
import { type Command, Option } from "commander";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { ClientDirectory } from "../../../library/client/requests.ts";
import { spansEqual } from "../../../common/base/span.ts";
import type { BoundsAnswer, Descriptor, RangeRecord } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { parseWaitMs } from "../../flags/arguments.ts";
import type { CliContext } from "../../context.ts";
import { CliError } from "../../messages/failure.ts";
import { afterChange, poll } from "../../messages/follow-up.ts";
import { durationToText } from "../../render/duration.ts";
import type { VerbWorld } from "../../verb-world.ts";
import { reasonOption } from "../history/options.ts";

const LOOK_EVERY_MS = 100;
const WAIT_DEFAULT = "10s";

export interface BoundsOptions {
  /** Don't ask the owner. */
  readonly reason?: string;
  readonly now?: boolean;
  /** How long its answer is waited for. */
  readonly wait: number;
}

/** Of the verbs that change bounds. */
export function addBoundsOptions(command: Command): Command {
  return command
    .addOption(
      new Option("--wait <duration>", "how long to wait for the owner's answer")
        .argParser(parseWaitMs)
        .default(parseWaitMs(WAIT_DEFAULT), WAIT_DEFAULT),
    )
    .option("--now", "do not ask the owner")
    .addOption(reasonOption());
}

/** What became of it, and what the owner had to do with it. */
export interface ChangedBounds {
  /** The range that keeps its id. */
  readonly left: RangeRecord;
  readonly owner: "unasked" | "agreed" | "silent";
}

export interface BoundsChange {
  /** The range that keeps its id. */
  readonly left: Descriptor;
  /** One attempt, with what the ranges are at that moment. */
  readonly send: (left: Descriptor, atOnce: boolean) => Promise<BoundsAnswer>;
}

export interface BoundsWorld {
  readonly client: { readonly directory: Pick<ClientDirectory, "getRange"> };
  readonly context: Pick<CliContext, "note">;
  readonly world: Pick<VerbWorld, "sleep">;
}

/** Whoever owns the range when the answer comes was asked: a new owner is asked anew. */
export async function changeBounds(
  { client, context, world }: BoundsWorld,
  { left, send }: BoundsChange,
  options: BoundsOptions,
  call: CallOptions,
): Promise<ChangedBounds> {
  /** The range with the wish in it, or as it has become at once. */
  const ask = async (range: Descriptor): Promise<{ range: RangeRecord; isWished: boolean }> => {
    const { isWished, ranges } = await send(range, options.now === true);
    const [first] = ranges;
    if (first === undefined) throw new CliError({ message: "the cluster returned no range" });
    if (isWished) context.note(`Asked ${ownerOf(first)}, which owns the range.`);
    return { range: first, isWished };
  };
  const done = `the owner of range ${left.rangeId} was asked, and may still agree`;
  const look = async (): Promise<RangeRecord> => {
    return (
      await poll(context, done, () => client.directory.getRange({ rangeId: left.rangeId }, call))
    ).range;
  };
  let asked = await ask(left);
  let waitedMs = 0;
  while (asked.isWished) {
    const isOver = waitedMs >= options.wait;
    if (!isOver) await world.sleep(LOOK_EVERY_MS);
    waitedMs += LOOK_EVERY_MS;
    const range = await look();
    if (!spansEqual(range.descriptor.span, left.span)) return { left: range, owner: "agreed" };
    if (range.wish === undefined) {
      asked = await ask(range.descriptor);
      waitedMs = 0;
    } else if (range.wish.revision !== asked.range.wish?.revision) throw overtaken(left);
    else if (range.wish.refusal !== undefined) throw refusedBy(ownerOf(range), range.wish.refusal);
    else if (isOver) {
      const waited = durationToText(options.wait);
      context.note(
        `${ownerOf(range)} did not answer within ${waited}; continuing without its approval.`,
      );
      const { ranges } = await afterChange(done, send(range.descriptor, true));
      return { left: ranges[0] ?? range, owner: "silent" };
    }
  }
  return { left: asked.range, owner: "unasked" };
}

function ownerOf({ descriptor }: RangeRecord): string {
  return descriptor.owner?.nodeId ?? "the owner";
}

function overtaken({ rangeId }: Descriptor): CliError {
  return new CliError({
    message: `range ${rangeId}: a newer split or merge request replaced this one`,
    remedy: "check the range, and run the command again if it is still needed",
    exit: EXIT.conflict,
    reason: "BOUNDS_STAY",
  });
}

function refusedBy(nodeId: string, why: string): CliError {
  return new CliError({
    message: `${nodeId} refuses: ${why}`,
    remedy: "try again later, or add --now to skip the owner's approval",
    exit: EXIT.conflict,
    reason: "BOUNDS_STAY",
  });
}
