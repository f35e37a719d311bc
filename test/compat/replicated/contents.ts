/** What the data recorded with release 0.2.0 hold, for both the recorder and the tests. */

import { fileURLToPath } from "node:url";
import type { Client } from "../../../src/library/client/index.ts";
import { directoryContents } from "../stored-contents.ts";

export const DATA: string = fileURLToPath(new URL("data", import.meta.url));
/** The server's address is part of its data. These ports follow those of the data of 0.1.0. */
export const BASE_PORT = 9_900;
export const ONE_SERVER: readonly string[] = ["--servers", "1"];

/** data/expected.json: what the release itself answered. */
export interface Expected {
  readonly directory: Awaited<ReturnType<typeof clusterContents>>;
  /** The last acknowledged value of each key. */
  readonly values: Readonly<Record<string, string>>;
  /** The only write of one client, and the epoch that its receipt holds. */
  readonly receipt: { readonly clientId: string; readonly key: string; readonly epoch: number };
}

export async function clusterContents(client: Client) {
  const { moves } = await client.moves.listMoves({});
  const steps = moves.map(({ moveId, step }) => ({ moveId, step }));
  return { ...(await directoryContents(client)), moves: steps };
}
