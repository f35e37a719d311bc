/**
 * The one fault of a run. Every callback and every link of the faulty node passes through here.
 */

import { failed } from "../../../../src/common/base/result.ts";
import type { CallContext } from "../../../../src/common/wire/api-services.ts";
import type { ServerChannel } from "../../../../src/library/client/channel.ts";
import { localRefusal } from "../../../../src/library/client/errors.ts";
import type { Timers } from "../../../../src/library/client/ports.ts";
import { calledServices } from "../../../kit/faults/called-services.ts";
import type { Wait } from "./points.ts";

type Method = (...args: unknown[]) => unknown;

export class Fault {
  isOn = false;
  hitCount = 0;
  readonly #wait: Pick<Wait, "name" | "way"> | undefined;

  /** Without a wait, this belongs to a sound node. */
  constructor(wait?: Pick<Wait, "name" | "way">) {
    this.#wait = wait;
  }

  /** Only a node whose fault needs it prepares its ranges, because that changes its hand-overs. */
  get needsIncoming(): boolean {
    return /\.(incoming|cancelled)$/.test(this.#wait?.name ?? "");
  }

  hits(...names: string[]): boolean {
    const isHit = this.isOn && names.includes(this.#wait?.name ?? "");
    if (isHit) this.hitCount++;
    return isHit;
  }

  failsAt(name: string): boolean {
    return this.#wait?.way === "fails" && this.hits(name);
  }

  /** Runs `work`, unless this is the point of the fault. */
  async at<T>(name: string, work: () => T): Promise<Awaited<T>> {
    if (!this.hits(name)) return await work();
    if (this.#wait?.way === "fails") throw new Error(`${name} is out of order`);
    return await new Promise<never>(() => {});
  }

  /** The object, with the fault in whichever of its methods is the point. */
  around<T extends object>(interfaceName: string, object: T): T {
    return new Proxy(object, {
      get: (target, key) => {
        const value: unknown = Reflect.get(target, key);
        const name = `${interfaceName}.${String(key)}`;
        if (name === "EpochMemory.origins") return this.around(name, value as object);
        if (typeof value !== "function") return value;
        const method = (value as Method).bind(target);
        if (name !== this.#wait?.name) return method;
        return (...args: unknown[]) => this.at(name, () => method(...args));
      },
    });
  }

  /** A lost request or answer ends as its call's deadline passes. */
  channel(inner: ServerChannel, timers: Timers): ServerChannel {
    const services = calledServices((service, method) => {
      const real = Reflect.get(inner.services[service], method) as Method;
      const isLost = (direction: string): boolean =>
        this.hits(`link.${direction}.${method}`, `link.${direction}.all`);
      if (method.startsWith("watch")) {
        return async function* (request: unknown, context: { signal: AbortSignal }) {
          const ended = new Promise((resolve) => context.signal.addEventListener("abort", resolve));
          if (isLost("out")) return void (await ended);
          for await (const frame of real(request, context) as AsyncIterable<unknown>) {
            if (isLost("out") || isLost("back")) return void (await ended);
            yield frame;
          }
        } as never;
      }
      return async (request: unknown, context: CallContext) => {
        const answer = isLost("out") ? undefined : await real(request, context);
        if (answer !== undefined && !isLost("back")) return answer as never;
        await new Promise<void>((resolve) => timers.after(context.timeoutMs, resolve));
        return failed(localRefusal("UNCERTAIN", "no answer"));
      };
    });
    return { ...inner, services };
  }
}
