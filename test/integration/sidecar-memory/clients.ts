// The callers of apps/ledger.mjs and apps/rooms.mjs. They remember what was acknowledged.
import { randomUUID } from "node:crypto";
import { WebSocket } from "ws";
import { TEST_PROCESSES } from "../../kit/processes/cleanups.ts";
import { pace, until } from "../../kit/processes/waiting.ts";
import { PROMPT_MS, type Use } from "../sidecar-software/changes.ts";

/** Enough that every hand-over moves some of them. */
export const KEYS: readonly string[] = Array.from({ length: 24 }, (_, at) => `key-${at}`);

export interface Write {
  readonly key: string;
  readonly entry: string;
  /** The instance and the process that acknowledged it. A room does not say. */
  readonly owner?: string | null;
  readonly pid?: number;
}

export interface Clients {
  readonly use: Use;
  /** The writes of one key are in their order. */
  readonly acknowledged: readonly Write[];
}

async function ask(address: string, key: string, options?: RequestInit): Promise<Response> {
  const response = await fetch(`http://${address}/keys/${key}`, options);
  if (response.ok) return response;
  throw new Error(`${response.status} ${await response.text()}`);
}

/** Compares the writes that have been acknowledged so far with what the service has. */
export async function audit(
  address: string,
  { acknowledged }: Clients,
): Promise<{ lost: Write[]; doubled: string[] }> {
  const writes = [...acknowledged];
  const read = async (key: string) => (await (await ask(address, key)).json()) as string[];
  const lists = await Promise.all(KEYS.map(read));
  return {
    lost: writes.filter(({ entry, key }) => !lists[KEYS.indexOf(key)]?.includes(entry)),
    doubled: lists.flatMap((list) => list.filter((entry, at) => list.indexOf(entry) !== at)),
  };
}

export function ledgerClients(address: string): Clients {
  const acknowledged: Write[] = [];
  const use: Use = async (key) => {
    const entry = randomUUID();
    const response = await ask(address, key, { method: "POST", body: entry });
    const [owner, pid] = [response.headers.get("cadastre-owner"), Number(await response.text())];
    acknowledged.push({ key, entry, owner, pid });
  };
  return { use, acknowledged };
}

/** Each room has two members, and each brings only its own lines to a new owner. */
export function roomClients(address: string): Clients {
  const acknowledged: Write[] = [];
  const join = (key: string): Member => new Member(`ws://${address}/keys/${key}`);
  const rooms = new Map(KEYS.map((key) => [key, [join(key), join(key)]]));
  const use: Use = async (key) => {
    const members = rooms.get(key) ?? [];
    const lines = members.map((member) => member.write());
    const isHeard = () => members.every(({ heard }) => lines.every((line) => heard.includes(line)));
    await until(isHeard, "the members hear each other", PROMPT_MS);
    acknowledged.push(...lines.map((entry) => ({ key, entry })));
  };
  return { use, acknowledged };
}

class Member {
  /** The last message of the room. */
  heard = "";
  readonly #lines: string[] = [];
  #socket: WebSocket | undefined;
  #hasLeft = false;

  constructor(url: string) {
    void this.#stayConnected(url);
    TEST_PROCESSES.add(() => {
      this.#hasLeft = true;
      this.#socket?.terminate();
    });
  }

  write(): string {
    const line = randomUUID();
    this.#lines.push(line);
    if (this.#socket?.readyState === WebSocket.OPEN) this.#socket.send(JSON.stringify([line]));
    return line;
  }

  async #stayConnected(url: string): Promise<void> {
    while (!this.#hasLeft) {
      const socket = (this.#socket = new WebSocket(url));
      socket.on("open", () => socket.send(JSON.stringify(this.#lines)));
      socket.on("message", (message: Buffer) => (this.heard = message.toString()));
      await new Promise((resolve) => void socket.on("error", () => {}).on("close", resolve));
      await pace(100);
    }
  }
}
