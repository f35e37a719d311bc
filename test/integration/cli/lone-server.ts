// One real server as a cluster of its own, started through a wrapper that sets its surroundings.
import { BINARY } from "../../kit/processes/builds.ts";
import { type Running, start, type StartOptions } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { freeAddresses } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";

export interface LoneServer {
  readonly running: Running;
  readonly grpc: string;
  readonly http: string;
  readonly dataDir: string;
}

/** Resolves when the server is ready. `cleanUp` ends it. */
export async function startLoneServer(options: StartOptions = {}): Promise<LoneServer> {
  const [grpc = "", peer = "", http = ""] = await freeAddresses(3);
  const dataDir = freshFolder();
  const flags = ["--id", "1", "--data-dir", dataDir, "--grpc", grpc, "--peer", peer];
  const running = start(BINARY, ["serve", ...flags, "--http", http], options);
  await until(() => isReady(http), "the server is ready");
  return { running, grpc, http, dataDir };
}

export async function isReady(http: string): Promise<boolean> {
  try {
    const answer = await fetch(`http://${http}/readyz`);
    await answer.text();
    return answer.ok;
  } catch {
    return false;
  }
}
