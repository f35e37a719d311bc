// The list of waits must keep up with the library: a new callback needs a point, or a reason.
import { readFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { readSources } from "../../../tidy/source.ts";
import { POINTS } from "./points.ts";

const ROOT = path.resolve(import.meta.dirname, "../../../..");

/** An interface's name stands for all its members. */
const NOT_WAITS: Record<string, string> = {
  "Cadastre implements it, and applications call it":
    "AttemptControl Admission JointAdmission ProxyControls LogEdit NodeData KeyState",
  "It is a part of the library that `takeSeat` is given, and `join` makes it":
    "RangeCopies OpenSender SeatOptions.openSender ClockSources",
  "It is synchronous, so a hang stops the process and its leases, as a crash does": `
    EpochMemory.highWater EpochMemory.lowWater EpochMemory.marks EpochMemory.markedKeyspaces
    EpochMemory.origins.foreignKeyspaces ReceiptTable.reachMs StoreDamage.in Patience.isAbandoned
    SeatOptions.freshNonce SeatOptions.longestPauseMs SeatOptions.onEvent SeatOptions.onGone
    ProxyOptions.onUpstreamError ProxyOptions.onUpstreamResponse GuardRequest.isSecret`,
  "Nothing waits for it": "NodeEvents.warning NodeEvents.stopped EpochMemory.dropMarks",
  "It runs while the node has no session": "EpochMemory.enterCluster SeatOptions.voidProof",
  "It runs in the same step as EpochMemory.remember": "EpochMemory.origins.dropForeign",
  "It runs only for a damaged copy, in the same step as RangeMover.apply": "StoreDamage.forget",
  "It is the service itself: only its own request and a limited drain wait for it (law 40)":
    "HttpHandler AlarmHandler GrpcOptions.forward RunOptions.forward",
  "It is the type of SeatOptions.decideBounds": "DecideBounds",
};

const codeOf = (top: string) => readSources(ROOT, [top], (file) => file.endsWith(".ts"));

/** Every function in the public types that an application may have to supply. */
function publicCallbacks(code: string, exported: ReadonlySet<string>): string[] {
  const aliases = [...code.matchAll(/^export type (\w+)(?:<.*>)? =\s*[(<]/gm)].map((one) => one[1]);
  const names = aliases.filter((name = "") => exported.has(name)) as string[];
  for (const [, name = "", body = ""] of code.matchAll(
    /^export interface (\w+)[^{]*\{\n(.*?)^\}/gms,
  )) {
    if (!exported.has(name)) continue;
    for (const member of body.split(/\n(?=  \w)/)) {
      const [, key, rest = ""] = /^\s*(?:readonly )?(\w+)\??(.*)/s.exec(member) ?? [];
      const isAlias = aliases.some((alias) => rest.startsWith(`: ${alias}`));
      const isFunction = /^[(<]/.test(rest) || rest.includes("=>") || isAlias;
      if (isFunction || (key && /^(Node|Incoming)Events$/.test(name))) names.push(`${name}.${key}`);
      else
        for (const [, inner] of rest.matchAll(/^ {4,}(\w+)\(/gm))
          names.push(`${name}.${key}.${inner}`);
    }
  }
  return names;
}

function allCallbacks(): string[] {
  const entries = ["src/index.ts", "src/library/fence/index.ts"].map((file) =>
    readFileSync(path.join(ROOT, file), "utf8"),
  );
  const exported = new Set(entries.join().match(/\b[A-Z]\w+/g));
  const library = codeOf("src/library")
    .map(({ code }) => code)
    .join("\n");
  const hooks = codeOf("src/cli/sidecar").flatMap(
    ({ text }) => text.match(/^type (Notice|HookEvent) = .*/gm) ?? [],
  );
  const proto = readFileSync(path.join(ROOT, "proto/cadastre/v1/heartbeat.proto"), "utf8");
  return [
    ...publicCallbacks(library, exported),
    ...(hooks.join().match(/(?<=")\w+(?=")/g) ?? []).map((event) => `hook.${event}`),
    ...(proto.match(/ORDER_(?!SERVE|UNSPECIFIED)\w+(?= = )/g) ?? []),
  ];
}

test("every public callback, hook and order is a point of the simulation, or is no wait", () => {
  const excused = Object.values(NOT_WAITS).flatMap((names) => names.trim().split(/\s+/));
  const points = POINTS.map(({ name }) => name).filter((name) => !name.startsWith("link."));
  const callbacks = allCallbacks();
  const covers = (listed: string, name: string) => name === listed || name.startsWith(`${listed}.`);
  const missing = callbacks.filter(
    (name) => ![...points, ...excused].some((one) => covers(one, name)),
  );
  const gone = [...points, ...excused].filter(
    (one) => !callbacks.some((name) => covers(one, name)),
  );
  expect({ missing, gone }).toEqual({ missing: [], gone: [] });
});

test("a new callback is found, in each way that it can be declared", () => {
  const code = `
export type Prepare = (range: string) => Promise<void>;
export interface Options {
  readonly id: string;
  readonly prepare?: Prepare | undefined;
  readonly onIdle?: (() => Promise<void>) | undefined;
  flush?(): Promise<void>;
}`;
  const found = publicCallbacks(code, new Set(["Options"]));
  expect(found).toEqual(["Options.prepare", "Options.onIdle", "Options.flush"]);
});
