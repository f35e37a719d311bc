// Listings while a metadata shard does not answer (law 41). A count that is unknown is "?" in a
// table and null in JSON, and the exit code tells scripts that the listing is not whole.
import type { PartialAnswer } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { CoordinationError } from "../../../library/client/errors.ts";
import type { CliContext } from "../../context.ts";
import { groupDigits } from "../../render/table.ts";

export function countCell(count: number, isUnknown: boolean | undefined): string {
  return isUnknown === true ? "?" : groupDigits(count);
}

/** Returns undefined if the answer is whole. */
export function unavailableText({ unavailableGroups: groups }: PartialAnswer): string | undefined {
  return (
    groups && `${groups.length === 1 ? "shard" : "shards"} ${groups.join(", ")} did not answer`
  );
}

export function notePartial(context: CliContext, answer: PartialAnswer): void {
  const text = unavailableText(answer);
  if (text === undefined) return;
  context.note(`This is incomplete: ${text}. See \`cadastre status\`.`);
  context.setExitCode(EXIT.unavailable);
}

/** For a call that only adds detail to the output. Returns undefined if the call fails. */
export async function unlessRefused<Answer>(call: Promise<Answer>): Promise<Answer | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof CoordinationError) return undefined;
    throw error;
  }
}

/** Names every shard that is missing from one of the answers. */
export function joinPartial(answers: readonly PartialAnswer[]): PartialAnswer {
  const groups = new Set(answers.flatMap(({ unavailableGroups = [] }) => unavailableGroups));
  return groups.size === 0 ? {} : { unavailableGroups: [...groups].toSorted((a, b) => a - b) };
}
