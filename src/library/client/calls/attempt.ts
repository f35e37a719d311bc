/**
 * One attempt of a call at one server: what is kept of it, and how its answer is judged.
 */

import { failed, type Result } from "../../../common/base/result.ts";
import type { Header, Refusal } from "../../../common/wire/api.ts";
import type { CallScope } from "../../../common/wire/call-scope.ts";
import { reasonRow } from "../../../common/wire/errors.ts";
import type { CallDependencies, CallSpec } from "./call.ts";
import { localRefusal } from "../errors.ts";
import type { Floors, SeenRevisions } from "./seen-revisions.ts";

export interface Headed {
  readonly header: Header;
  readonly otherHeaders?: readonly Header[] | undefined;
}

/**
 * Not an object literal. After a burst, V8 would allocate every such literal in the old generation,
 * where it keeps its finished call alive through minor collections.
 */
export class Sent<Answer> {
  readonly address: string;
  readonly sentMs: number;
  /** The same moment by the call's own time, which leaves out pauses. */
  readonly sentOwnMs: number;
  readonly limitMs: number;
  readonly floors: Floors;
  readonly context: CallScope;
  readonly answer: Promise<Result<Answer, Refusal>>;
  /** undefined: the channel has not answered yet. */
  result: Result<Answer, Refusal> | undefined;

  constructor(sent: Omit<Sent<Answer>, "result">) {
    this.address = sent.address;
    this.sentMs = sent.sentMs;
    this.sentOwnMs = sent.sentOwnMs;
    this.limitMs = sent.limitMs;
    this.floors = sent.floors;
    this.context = sent.context;
    this.answer = sent.answer;
  }
}

/** Rejects an answer that is older than what was seen, or from another cluster (law 19). */
export function judged<Answer extends Headed>(
  { seen, servers }: CallDependencies,
  { effect, mayLag = false, presentState }: CallSpec<Answer>,
  { address, floors }: Sent<Answer>,
  result: Result<Answer, Refusal>,
): Result<Answer, Refusal> {
  if (!result.ok) return result;
  const claim = { presentState, isCurrent: (presentState && !mayLag) || effect === "mutation" };
  const isBad = (one: Header): boolean => seen.judge(one, floors, claim) !== "accepted";
  const header = result.value.otherHeaders?.find(isBad) ?? result.value.header;
  const verdict = seen.judge(header, floors, claim);
  if (verdict !== "accepted") return failed(unacceptable(verdict, header, address, seen, effect));
  servers.noteAnswer(address, header);
  return result;
}

export function isFinal({ reason }: Refusal): boolean {
  const { retry } = reasonRow(reason);
  return retry === "never" || retry === "refresh";
}

export function noAnswer({ address, limitMs }: Sent<unknown>, why: "timedOut" | "left"): Refusal {
  const when = why === "timedOut" ? `within ${Math.round(limitMs)} ms` : "in time";
  return localRefusal("UNCERTAIN", `${address} did not answer ${when}`, { metadata: { address } });
}

function unacceptable(
  verdict: "stale" | "otherCluster",
  header: Header,
  address: string,
  seen: SeenRevisions,
  effect: CallSpec<unknown>["effect"],
): Refusal {
  if (verdict === "otherCluster") {
    const expected = seen.clusterId ?? "";
    const which =
      header.clusterId === expected
        ? `another cluster with the id ${expected}`
        : `cluster ${header.clusterId}, not ${expected}`;
    return localRefusal(
      "CLUSTER_MISMATCH",
      `${address} answers for ${which}; check the endpoints, or restart this process if the ` +
        "cluster was created anew",
      { metadata: { address, clusterId: header.clusterId, expectedClusterId: expected } },
    );
  }
  const seenRevision = seen.revision(header.group) ?? 0;
  return localRefusal(
    effect === "mutation" ? "UNCERTAIN" : "TRANSIENT",
    `${address} answered at revision ${header.revision} of group ${header.group}, older than ` +
      `${seenRevision}, which was seen before`,
    { metadata: { address, revision: String(header.revision), seen: String(seenRevision) } },
  );
}
