/**
 * Servers that have run keep each other's addresses, and change them only through their log. If all
 * of them moved to other ports at once, they would never meet again.
 */

import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import {
  decodeServerList,
  SERVER_LIST_FILE,
} from "../../../directory/server/process/server-list-file.ts";
import { CliError } from "../../messages/failure.ts";

/** Throws if the folder holds several servers that have run at another base port. */
export function checkStoredPort(folder: string, basePort: number): void {
  const file = path.join(folder, "s1", SERVER_LIST_FILE);
  const { servers = [] } = (existsSync(file) && decodeServerList(readFileSync(file))) || {};
  const address = servers.find(({ serverId }) => serverId === 1)?.grpcAddress;
  const storedPort = Number(address?.split(":").at(-1) ?? basePort);
  if (servers.length < 2 || storedPort === basePort) return;
  throw new CliError({
    message: `${folder} holds a cluster at base port ${storedPort}, not ${basePort}`,
    remedy: `use --base-port ${storedPort}, or another --data-dir`,
  });
}
