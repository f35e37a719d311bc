// A real gRPC server on 127.0.0.1 with services that a test makes up, and channels to it.
import * as fc from "fast-check";
import { afterEach } from "vitest";
import type { InvariantError } from "../../../src/common/base/assert.ts";
import { failed, type Result } from "../../../src/common/base/result.ts";
import {
  type GrpcChannelOptions,
  grpcChannel,
} from "../../../src/library/client/grpc/grpc-channel.ts";
import type { ServerChannel } from "../../../src/library/client/channel.ts";
import type { Logger } from "../../../src/directory/replica/ports.ts";
import {
  type GrpcServer,
  type GrpcServerOptions,
  startGrpcServer,
} from "../../../src/directory/server/transport/grpc/grpc-server.ts";
import type * as api from "../../../src/common/wire/api.ts";
import type { ApiServices } from "../../../src/common/wire/api-services.ts";
import { HealthService } from "../../../src/directory/server/features/cluster/health.ts";
import { Drain } from "../../../src/directory/server/features/watch/news.ts";
import { methodRows, publicServices } from "../../../src/common/wire/methods.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import { QUIET, watchRequest } from "../../kit/values.ts";
import { header } from "../../library/client/support.ts";
import { pace, UNTIL_MS } from "../../kit/processes/waiting.ts";

export interface Harness {
  readonly server: GrpcServer;
  /** Says to the health service that the server is about to stop. */
  readonly drain: () => void;
  /** Changes what the health service finds at its next look, and has it look. */
  readonly setReady: (isReady: boolean) => void;
  /** Event names of what was logged as an error. */
  readonly logged: string[];
  readonly fatal: InvariantError[];
  readonly channel: (options?: GrpcChannelOptions) => ServerChannel;
}

const cleanups: (() => Promise<void> | void)[] = [];

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

/** Runs after the test, last registered first. */
export function onCleanup(cleanup: () => Promise<void> | void): void {
  cleanups.push(cleanup);
}

type Overrides = { readonly [S in keyof ApiServices]?: Partial<ApiServices[S]> };

/** Services that refuse everything but what is given. */
export function servicesOf(overrides: Overrides): ApiServices {
  const services: Record<string, Record<string, unknown>> = {};
  for (const { service, method } of methodRows()) {
    const given = (overrides[service] as Record<string, unknown> | undefined)?.[method];
    const methods = (services[service] ??= {});
    methods[method] =
      given ?? (() => Promise.resolve(failed(refusal("NOT_FOUND", `${method} is not faked`))));
  }
  return services as unknown as ApiServices;
}

export async function startHarness(
  overrides: Overrides,
  options: Partial<
    Pick<GrpcServerOptions, "heartbeat" | "limits" | "listen" | "proposalDelayMs">
  > = {},
): Promise<Harness> {
  const logged: string[] = [];
  const fatal: InvariantError[] = [];
  const logger: Logger = { ...QUIET, error: (event) => logged.push(event) };
  const drain = new AbortController();
  const readiness = { isReady: true };
  const health = new HealthService({
    services: publicServices(),
    isReady: () => readiness.isReady && !drain.signal.aborted,
    drain: new Drain(drain.signal),
  });
  const server = await startGrpcServer({
    ...options,
    services: servicesOf(overrides),
    health,
    listen: options.listen ?? "127.0.0.1:0",
    logger,
    limits: options.limits ?? {},
    onFatal: (error) => fatal.push(error),
  });
  onCleanup(() => server.close(0));
  return {
    server,
    drain: () => drain.abort(),
    setReady: (isReady) => {
      readiness.isReady = isReady;
      health.refresh();
    },
    logged,
    fatal,
    channel: (channelOptions) => openChannel(server.address, channelOptions),
  };
}

/** Every look-up is a call for itself, unless the options say otherwise. */
export function openChannel(address: string, options?: GrpcChannelOptions): ServerChannel {
  const channel = grpcChannel(address, { gathersLookups: false, ...options });
  onCleanup(() => channel.close());
  return channel;
}

/** The same value on every run. */
export async function sample<T>(arbitrary: fc.Arbitrary<T>, seed = 42): Promise<T> {
  const [value] = await fc.sample(arbitrary, { numRuns: 1, seed });
  if (value === undefined) throw new Error("fast-check gave no sample");
  return value;
}

/** The server runs in this process, so this polls more often than the kit's `until`. */
export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  const endMs = performance.now() + UNTIL_MS;
  while (!(await condition())) {
    if (performance.now() > endMs) throw new Error(`${String(condition)}: it never held`);
    await pace(5);
  }
}

export const HEADER: api.Header = header({
  clusterId: "c1",
  generation: 1,
  revision: 17,
  leaderServerId: 2,
  term: 3,
});

export const LOOKUP: api.LookupRequest = {
  keyspace: "orders",
  key: new Uint8Array([1]),
  read: { kind: "linearizable" },
};

export const COMMIT_IMPORT: api.CommitImportRequest = {
  keyspace: "orders",
  importId: "i1",
  rowCount: 5,
};

export const WATCH: api.WatchRequest = watchRequest({ keyspace: undefined });

/** A progress frame whose token says which frame it is, padded to about this size. */
export function frameOf(number: number, bytes = 4): api.WatchFrame {
  const resumeToken = new Uint8Array(Math.max(bytes, 4));
  new DataView(resumeToken.buffer).setUint32(0, number);
  return { header: HEADER, kind: "progress", resumeToken };
}

export function numberOf(frame: Result<api.WatchFrame, api.Refusal>): number {
  if (!frame.ok) throw new Error(frame.error.message);
  const token = frame.value.resumeToken ?? new Uint8Array(4);
  return new DataView(token.buffer, token.byteOffset).getUint32(0);
}

/** The number of the next frame. */
export async function nextNumber(
  iterator: AsyncIterator<Result<api.WatchFrame, api.Refusal>, unknown>,
): Promise<number> {
  const frames = await iterator.next();
  if (frames.done === true) throw new Error("the stream is over");
  return numberOf(frames.value);
}
