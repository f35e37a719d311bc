/** Two routers in processes of their own, and what can befall them, one thing at a time. */

import type { Prng } from "../../../src/common/base/prng.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { type Running, start } from "../../kit/processes/child.ts";
import type { Cleanups } from "../../kit/processes/cleanups.ts";
import { comesTrue } from "../../kit/processes/waiting.ts";
import type { Disturbance, Injected } from "../faults/disturbance.ts";
import type { Violation } from "../checks/violation.ts";

/** For a start, which needs the directory: that may be away for the rest of a round. */
const RELAYING_MS = 60_000;

interface Place {
  /** Where they listen. */
  readonly addresses: readonly string[];
  readonly endpoints: readonly string[];
  readonly cleanups: Cleanups;
}

export class Tier {
  readonly violations: Violation[] = [];
  readonly disturbances: readonly Disturbance[] = [
    { name: "router-killed", kind: "fault", inject: (_, prng) => this.#kill([this.#any(prng)]) },
    { name: "all-routers-killed", kind: "fault", inject: () => this.#kill(this.addresses) },
    { name: "router-frozen", kind: "fault", inject: (_, prng) => this.#freeze(this.#any(prng)) },
  ];
  /** How often all were killed. */
  outages = 0;
  readonly #place: Place;
  /** By address: those that relay, and to which nothing is being done. */
  readonly #well = new Map<string, Running>();

  constructor(place: Place) {
    this.#place = place;
  }

  get addresses(): readonly string[] {
    return this.#place.addresses;
  }

  get isDown(): boolean {
    return this.#well.size === 0;
  }

  async start(addresses = this.addresses): Promise<void> {
    await Promise.all(addresses.map((address) => this.#start(address)));
  }

  #any(prng: Prng): string {
    return prng.pick(this.addresses);
  }

  async #kill(addresses: readonly string[]): Promise<Injected | undefined> {
    const routers = this.#take(addresses);
    if (routers.length === 0) return undefined;
    if (this.isDown) this.outages++;
    await Promise.all(routers.map((router) => router.stop("SIGKILL")));
    return { what: addresses.join(" "), heal: () => this.start(addresses) };
  }

  #freeze(address: string): Promise<Injected | undefined> {
    const [router] = this.#take([address]);
    if (router === undefined) return Promise.resolve(undefined);
    router.child.kill("SIGSTOP");
    const heal = (): void => {
      router.child.kill("SIGCONT");
      this.#well.set(address, router);
    };
    return Promise.resolve({ what: address, heal });
  }

  /** None unless all are well. */
  #take(addresses: readonly string[]): readonly Running[] {
    if (this.#well.size < this.addresses.length) return [];
    const routers = addresses.flatMap((address) => this.#well.get(address) ?? []);
    for (const address of addresses) this.#well.delete(address);
    return routers;
  }

  async #start(address: string): Promise<void> {
    const { cleanups, endpoints } = this.#place;
    const args = ["router", "--listen", address, "--endpoints", endpoints.join(",")];
    const router = start(BINARY, args, { cleanups, keepsTail: true });
    const accuse = (what: string): void => {
      this.violations.push({ check: "servers", what: `a router ${what}: ${router.output()}` });
    };
    const isRelaying = (): boolean => router.output().includes("relaying");
    if (!(await comesTrue(isRelaying, RELAYING_MS))) return accuse("does not relay");
    this.#well.set(address, router);
    void router.ended.then(() => this.#well.get(address) === router && accuse("has ended"));
  }
}
