/**
 * The committed entries of one group, run a second time in a machine of the simulation's own
 * (properties 11 and 21): each replica must give the same answer and the same events at each index,
 * whenever it gets there, before or after a restart, and hold the same state.
 *
 * The shard's oracle also keeps every version of every range, and checks the map and the leases at
 * every entry (properties 13, 15, 17, 18, and the machine's own invariants).
 */

import type { Epoch } from "../../../src/common/base/brands.ts";
import type {
  AppliedEntry,
  EntryMeta,
  GroupMachine,
} from "../../../src/directory/machine/group.ts";
import type {
  GrantItem,
  GrantOutcome,
} from "../../../src/directory/machine/shard/grants/grants.ts";
import type { ShardAnswer } from "../../../src/directory/machine/shard/answers.ts";
import type { ShardRequest } from "../../../src/directory/machine/shard/commands.ts";
import type { ShardEvent } from "../../../src/directory/machine/shard/events.ts";
import { checkShard, checkShardDelta, pictureOfShard } from "../invariants/shard.ts";
import { ShardMachine } from "../../../src/directory/machine/shard/machine.ts";
import type { Owner } from "../../../src/directory/machine/shard/types.ts";
import type { Entry } from "../../../src/directory/raft/types.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { factsOf } from "../../directory/machine/shard/harness.ts";
import { checkReleased } from "../checkers/p16-one-owner.ts";
import { EpochsChecker } from "../checkers/p17-epochs.ts";
import { SessionsChecker } from "../checkers/p18-sessions.ts";
import { checkTiling } from "../checkers/p15-tiling.ts";
import { PlacementChecker } from "../checkers/p30-placement.ts";
import type { Covered } from "../runner/coverage.ts";
import { hashOf } from "../runner/hash.ts";
import { BrokenProperty, must } from "./must.ts";
import { type RangeChangeSeen, RangeVersions } from "./range-versions.ts";

/** States are compared at every so many entries, answers and events at each. */
const DIGEST_EVERY = 64;

export interface OracleOptions<Request, Answer, Event> {
  /** A fresh one. */
  readonly machine: GroupMachine<Request, Answer, Event>;
  readonly onApplied?: (
    entry: Entry,
    request: Request | undefined,
    applied: AppliedEntry<Answer, Event>,
  ) => void;
  /** Runs the entry; stands around it in the shard's oracle. */
  readonly around?: (run: () => void, request: Request | undefined, isSuccession: boolean) => void;
}

export class Oracle<Request, Answer, Event> {
  readonly #options: OracleOptions<Request, Answer, Event>;
  /** What entry i did, at i - 1. */
  readonly #hashes: number[] = [];
  /** The state after some entries. */
  readonly #digests = new Map<number, string>();

  constructor(options: OracleOptions<Request, Answer, Event>) {
    this.#options = options;
  }

  get index(): number {
    return this.#hashes.length;
  }

  get machine(): GroupMachine<Request, Answer, Event> {
    return this.#options.machine;
  }

  /** The next committed entry. */
  onCommitted(entry: Entry): void {
    const { machine, onApplied, around } = this.#options;
    const { index, term, timeMs } = entry;
    const isSuccession = entry.kind === "succession";
    let request: Request | undefined;
    if (entry.kind === "command") {
      const decoded = machine.decodeRequest(entry.payload);
      must(decoded.ok, 21, `the command at ${index} cannot be read`);
      request = decoded.value;
    } else if (entry.kind === "configuration") {
      request = machine.expireRequest();
    }
    const run = (): void => {
      const applied = machine.apply({ index, term, timeMs, isSuccession }, request);
      this.#hashes.push(this.#hash(applied));
      if (index % DIGEST_EVERY === 0) this.#digests.set(index, machine.digest());
      onApplied?.(entry, request, applied);
    };
    if (around === undefined) run();
    else around(run, request, isSuccession);
  }

  /** A replica has applied an entry. */
  check(
    who: string,
    machine: GroupMachine<Request, Answer, Event>,
    { index }: EntryMeta,
    applied: AppliedEntry<Answer, Event>,
  ): void {
    const expected = this.#hashes[index - 1];
    must(expected !== undefined, 5, `${who} applies ${index}, which is not committed`);
    const isSame = expected === this.#hash(applied);
    must(isSame, 11, `${who} answers otherwise at ${index} than a fresh machine does`);
    if (index % DIGEST_EVERY === 0) this.checkState(who, index, machine.digest());
  }

  /** A replica is in this state after an entry; whatever was there first is what others must be. */
  checkState(who: string, index: number, digest: string): void {
    if (index === this.index) this.#digests.set(index, this.machine.digest());
    const expected = this.#digests.get(index) ?? digest;
    must(expected === digest, 11, `${who} is in another state at ${index}`);
    this.#digests.set(index, digest);
  }

  #hash({ answer, events, revision }: AppliedEntry<Answer, Event>): number {
    const { machine } = this.#options;
    const bytes = answer === undefined ? undefined : machine.encodeAnswer(answer);
    return hashOf([revision, bytes, events]);
  }
}

/** The processes that have registered as an incarnation. */
export interface OwnersView {
  isAlive(owner: Owner): boolean;
  /** Whether a guard of it admits keys of the range, or lets end what it has admitted. */
  serves(owner: Owner, rangeId: string, epoch: Epoch): boolean;
  /** A grant without a request id, which only the planner makes here, has taken effect. */
  onPlanned?(
    items: readonly GrantItem[],
    outcomes: readonly GrantOutcome[],
    revision: number,
  ): void;
}

export class ShardOracle extends Oracle<ShardRequest, ShardAnswer, ShardEvent> {
  readonly shard: ShardMachine;
  readonly versions: RangeVersions = new RangeVersions();
  /** By name. */
  readonly keyspaceIds: Map<string, number> = new Map();
  readonly epochs: EpochsChecker;
  readonly placement: PlacementChecker;

  constructor(count: (what: Covered) => void, owners: OwnersView) {
    const machine = new ShardMachine(SHARD);
    const epochs = new EpochsChecker();
    const placement = new PlacementChecker();
    const sessions = new SessionsChecker((owner) => owners.isAlive(owner));
    /** Request ids whose effect was run. */
    const ran = new Set<string>();
    let events: readonly ShardEvent[] = [];
    super({
      machine,
      around: (run, request, isSuccession) => {
        const before = pictureOfShard(machine.state);
        events = [];
        run();
        try {
          checkShard(machine.state);
          const facts = factsOf(request?.command ?? { kind: "expire" });
          const isNoop = request === undefined;
          checkShardDelta(before, machine.state, events, { ...facts, isNoop, isSuccession });
        } catch (error) {
          throw new BrokenProperty(18, error instanceof Error ? error.message : String(error));
        }
      },
      onApplied: (entry, request, applied) => {
        const { answer, revision } = applied;
        events = applied.events;
        const command = request?.command;
        if (command?.kind === "createKeyspace") {
          this.keyspaceIds.set(command.terms.name, command.terms.keyspaceId);
        }
        const seen = this.versions.add(revision, applied.events);
        if (seen !== undefined) {
          const deletedId = command?.kind === "deleteKeyspace" ? command.keyspaceId : undefined;
          const changes = seen.changes.filter(({ keyspaceId }) => keyspaceId !== deletedId);
          checkTiling({ revision, changes }, (id) => this.versions.mapAt(id, revision));
          epochs.onRevision(seen);
          checkReleased(seen, (owner, rangeId, epoch) => owners.serves(owner, rangeId, epoch));
          for (const change of seen.changes) countChange(change, count);
        }
        sessions.onApplied({ timeMs: entry.timeMs, command, answer, seen });
        placement.onApplied(machine.state, seen, undefined);
        if (command?.kind === "pack") count("packedEntries");
        if (command?.kind === "grantEach") count("batchedGrants");
        for (const [one, own] of unpacked(request, answer)) {
          const result = one.requestId === undefined ? own.result : undefined;
          if (result?.kind === "grantsDone") {
            placement.onApplied(machine.state, undefined, one.command);
            if (one.command.kind === "grant")
              owners.onPlanned?.(one.command.items, result.outcomes, revision);
          }
          checkOnce(ran, one, own);
          if (own.replayed) count("requestsReplayed");
        }
      },
    });
    this.shard = machine;
    this.epochs = epochs;
    this.placement = placement;
  }

  get revision(): number {
    return this.machine.revision;
  }
}

/** The requests of an entry, each with its answer. */
function unpacked(
  request: ShardRequest | undefined,
  answer: ShardAnswer | undefined,
): (readonly [ShardRequest, ShardAnswer])[] {
  if (request === undefined || answer === undefined) return [];
  const [{ command }, { result }] = [request, answer];
  if (result.kind !== "packDone") return [[request, answer]];
  return requestsIn(command).map((one, at) => {
    const own = result.answers[at];
    must(own !== undefined, 13, "a packed request has no answer");
    return [one, own];
  });
}

function requestsIn(command: ShardRequest["command"]): readonly ShardRequest[] {
  if (command.kind !== "grantEach") return command.kind === "pack" ? command.requests : [];
  const { acknowledgedBelow, clientId, handOver, onlyUnowned, seenRevision } = command;
  return command.grants.map(({ item, sequence }) => ({
    requestId: { clientId, sequence, seenRevision, acknowledgedBelow },
    command: { kind: "grant", items: [item], onlyUnowned, handOver },
  }));
}

/** Property 13: the effect of one request id is run once, and its repeats get the first answer. */
function checkOnce(ran: Set<string>, { requestId: id }: ShardRequest, answer: ShardAnswer): void {
  if (id === undefined || answer.replayed) return;
  const name = `${id.clientId}/${id.sequence}`;
  const { result } = answer;
  // Only a command that ran can have looked at a range.
  if (result.kind === "refused" && result.range === undefined) return;
  must(!ran.has(name), 13, `request ${name} is run twice`);
  ran.add(name);
}

function countChange(
  { cause, before, after }: RangeChangeSeen,
  count: (what: Covered) => void,
): void {
  switch (cause) {
    case "granted":
      count("grants");
      if (before?.intendedNodeId !== undefined) count("intendedGrants");
      if (before?.successor !== undefined && after?.successor === undefined) {
        count("successorGrants");
      }
      return;
    case "grantedNow":
      return count("immediateGrants");
    case "expired":
      return count("expiries");
    case "released":
      return count("releases");
    case "restarted":
      return count("provenRestarts");
    case "successorSet":
      return count("successorsRecorded");
    case "successorLifted":
      return count("successorsWithdrawn");
    case "imported":
    case "reOnboarded":
    case "keyspaceCreated":
    case "rangesDefined":
    case "accepted":
      return;
    case "split":
      if (before === undefined) count("splits");
      return;
    case "merged":
      if (after === undefined) count("merges");
      return;
    case "boundsWished":
      return count(after?.owner?.wish?.refusal === undefined ? "boundsWished" : "boundsRefused");
  }
}
