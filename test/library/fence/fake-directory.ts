// The service model behind fake servers: a directory for one storage node, n1, whose log time is
// the network's clock. Addresses can be cut off; a cut server does not answer.
import type { Epoch, Incarnation } from "../../../src/common/base/brands.ts";
import { ok, type Result } from "../../../src/common/base/result.ts";
import { spanContains } from "../../../src/common/base/span.ts";
import { type Seat, takeSeat } from "../../../src/library/fence/seat.ts";
import type { SeatOptions } from "../../../src/library/fence/seat-options.ts";
import type { SeatEvent } from "../../../src/library/fence/seat-events.ts";
import type * as api from "../../../src/common/wire/api.ts";
import { type Answer, FakeNetwork, header, refuse, status } from "../client/support.ts";
import { ServiceModel } from "./service-model.ts";
import { MemoryEpochs, ms } from "./support.ts";

export const ADDRESSES = ["a:1", "b:1", "c:1"];

export class FakeDirectory {
  readonly network = new FakeNetwork();
  readonly model = new ServiceModel();
  readonly epochs = new MemoryEpochs();
  readonly events: SeatEvent[] = [];
  isSessionOpen = false;
  /** Consulted first; undefined: answer as usual. */
  override: ((method: string, request: never) => Answer | Promise<Answer> | undefined) | undefined;
  #rouse: (() => void)[] = [];
  #lastNonce = 0;

  constructor() {
    this.network.serve(ADDRESSES, (method, request) => this.#answer(method, request));
    for (const address of ADDRESSES) {
      this.network.watches.set(address, (request) => this.#watch(address, request));
    }
  }

  get clock(): FakeNetwork["clock"] {
    return this.network.clock;
  }

  kinds(): string[] {
    return this.events.map((event) => event.kind);
  }

  /** Takes the seat of n1 and reads its events in the background. */
  async seat(options: Partial<SeatOptions> = {}): Promise<Seat> {
    const taking = takeSeat({
      keyspaces: "all",
      client: this.network.client(ADDRESSES),
      nodeId: "n1",
      dataUuid: "0".repeat(32),
      addresses: ["n1:1"],
      clock: this.clock,
      timers: this.clock,
      epochs: this.epochs,
      freshNonce: () => ++this.#lastNonce,
      ...options,
    });
    const [seat] = await Promise.all([taking, this.clock.settle()]);
    void this.#read(seat);
    return seat;
  }

  /** An operator grants one of the two ranges. */
  async grant(index: number, node = "n1"): Promise<void> {
    await this.act(() => this.model.grant(index, node));
  }

  /** Something happens at the service. */
  async act(run: () => void): Promise<void> {
    this.#change(run);
    await this.clock.settle();
  }

  /** Time passes, and what is due is ended as soon as it is. */
  async pass(totalMs: number, stepMs = 50): Promise<void> {
    for (let passedMs = 0; passedMs < totalMs; passedMs += stepMs) {
      await this.clock.advance(Math.min(stepMs, totalMs - passedMs));
      this.#change(() => {
        const { logTimeMs, ranges } = this.model;
        if (ranges.some((one) => one.node !== undefined && one.deadlineMs <= logTimeMs)) {
          this.model.expire();
        }
      });
    }
    await this.clock.settle();
  }

  cut(addresses: readonly string[]): void {
    for (const address of addresses) {
      this.network.handlers.delete(address);
      this.#isCut.add(address);
    }
  }

  heal(): void {
    this.network.serve(ADDRESSES, (method, request) => this.#answer(method, request));
    this.#isCut.clear();
    this.#wakeWatches();
  }

  readonly #isCut = new Set<string>();

  async #read(seat: Seat): Promise<void> {
    for await (const event of seat.events()) this.events.push(event);
  }

  #change(act: () => void): void {
    this.model.logTimeMs = this.clock.nowMs();
    act();
    this.#wakeWatches();
  }

  #wakeWatches(): void {
    for (const rouse of this.#rouse.splice(0)) rouse();
  }

  #answer(method: string, request: never): Answer | Promise<Answer> {
    const overridden = this.override?.(method, request);
    if (overridden !== undefined) return overridden;
    const { model } = this;
    model.logTimeMs = this.clock.nowMs();
    switch (method) {
      case "getStatus":
        return status(ADDRESSES);
      case "register": {
        const incarnation = 1 as Incarnation;
        const head = header({ group: 0, revision: 5 });
        const before = { predecessor: undefined, proven: false };
        return ok({ header: head, incarnation, ...before, shardGroups: [1], replayed: false });
      }
      case "openSession": {
        const alreadyOpen = this.isSessionOpen;
        this.isSessionOpen = true;
        const head = header({ revision: ++model.revision });
        return ok({ header: head, alreadyOpen, durations: [model.terms] });
      }
      case "renew":
        if (!this.isSessionOpen) return refuse("NO_SESSION");
        return this.#entry(() => {
          const { asOf, except } = request as api.RenewRequest;
          return ok(model.renew({ firstSentMs: ms(0), asOf, except, view: new Map() }));
        });
      case "accept":
        return this.#entry(() => {
          const { ranges } = request as api.AcceptRequest;
          return ok({
            header: header({ revision: model.revision }),
            outcomes: ranges.map((one) => this.#judge(one)),
          });
        });
      case "release":
        return this.#entry(() => {
          const { ranges } = request as api.ReleaseRequest;
          const outcomes = ranges.map(({ rangeId, epoch, handOverRevision }) => {
            const refused = model.release(rangeId, epoch, handOverRevision);
            const currentEpoch = model.ranges.find(({ id }) => id === rangeId)?.epoch ?? epoch;
            return { rangeId, refused, currentEpoch };
          });
          return ok({ header: header({ revision: model.revision }), outcomes });
        });
      case "lookupBatch":
        return this.#lookUp(request);
      default:
        return refuse("INTERNAL");
    }
  }

  #lookUp({ keys }: api.LookupBatchRequest): Answer {
    const { model } = this;
    const descriptors = model.ranges.map((range) => model.record(range).descriptor);
    const routes = descriptors.map((descriptor) => {
      return { descriptor, addresses: [], intendedNodeId: undefined };
    });
    const routeOfKey = keys.map((key) =>
      descriptors.findIndex((one) => spanContains(one.span, key)),
    );
    const head = header({ revision: model.revision });
    return ok({ header: head, routes, routeOfKey, staleness: undefined });
  }

  #entry(answer: () => Answer): Answer {
    const answered = answer();
    this.#wakeWatches();
    return answered;
  }

  #judge({ rangeId, epoch }: api.RangeEpoch): api.ItemOutcome {
    const range = this.model.ranges.find((one) => one.id === rangeId);
    const isOurs = range?.node === "n1" && range.epoch === epoch;
    const currentEpoch = (range?.epoch ?? 0) as Epoch;
    return { rangeId, refused: isOurs ? undefined : "STALE_EPOCH", currentEpoch };
  }

  async *#watch(
    address: string,
    { group, resumeToken }: api.WatchRequest,
  ): AsyncGenerator<Result<api.WatchFrame, api.Refusal>> {
    const isModelled = (group ?? 1) === 1;
    if (resumeToken === undefined && isModelled) this.model.restartWatch();
    let sentMs = this.clock.nowMs();
    for (;;) {
      if (!this.#isCut.has(address)) {
        const at = this.model.frames.findIndex((one) => one.header.group === (group ?? 1));
        const [frame] = at < 0 ? [] : this.model.frames.splice(at, 1);
        if (frame !== undefined) {
          sentMs = this.clock.nowMs();
          yield ok(frame);
          continue;
        }
        if (isModelled && this.clock.nowMs() - sentMs >= 2_000) {
          this.model.progress();
          continue;
        }
      }
      await new Promise<void>((resolve) => this.#rouse.push(resolve));
    }
  }
}

export interface SeatedWorld {
  readonly directory: FakeDirectory;
  readonly seat: Seat;
}

/** A seat with a session, and nothing granted. */
export async function seated(options: Partial<SeatOptions> = {}): Promise<SeatedWorld> {
  const directory = new FakeDirectory();
  const seat = await directory.seat(options);
  await directory.clock.settle();
  return { directory, seat };
}

/** A seat that holds range r0, from "" to m. */
export async function holding(options: Partial<SeatOptions> = {}): Promise<SeatedWorld> {
  const world = await seated(options);
  await world.directory.grant(0);
  return world;
}
