// The y-websocket server's own binary, which keeps documents only in memory: editors converge.
//
// The server is pinned to 0.1.1, its last release for Yjs 13. An override in package.json gives its
// unused persistence our own `level`, so that an install compiles no second LevelDB.
import { randomUUID } from "node:crypto";
import path from "node:path";
import { afterAll, expect } from "vitest";
import { WebSocket } from "ws";
import { WebsocketProvider } from "y-websocket";
import { Doc } from "yjs";
import { ROOT } from "../../kit/processes/builds.ts";
import { until } from "../../kit/processes/waiting.ts";
import { PROMPT_MS, testChanges } from "./changes.ts";
import { Deployment, KEYS } from "./deployment.ts";
import { flagsFor } from "./guide.ts";
import { WEBSOCKET_SETTINGS } from "./nginx.ts";

const deployment = await Deployment.start({
  flags: flagsFor("y-websocket"),
  command: [path.join(ROOT, "node_modules/.bin/y-websocket-server")],
  nginxSettings: WEBSOCKET_SETTINGS,
});

// Each provider listens for the end of the process.
process.setMaxListeners(0);

function open(name: string): WebsocketProvider {
  // Editors in one process would otherwise reach each other without the server.
  const options = { WebSocketPolyfill: WebSocket as never, disableBc: true };
  return new WebsocketProvider(`ws://${deployment.nginx.address}`, name, new Doc(), options);
}

function close(editor: WebsocketProvider): void {
  editor.destroy();
  editor.doc.destroy();
}

function linesOf({ doc }: WebsocketProvider): string[] {
  return doc.getArray<string>("lines").toArray();
}

const documents = KEYS.map((name) => ({
  name,
  editors: [open(name), open(name)],
  written: [] as string[],
}));
afterAll(() => documents.flatMap(({ editors }) => editors).forEach(close));

testChanges(deployment, {
  pauseMs: 1_000,
  use: async (key) => {
    const { editors = [], written = [] } = documents.find(({ name }) => name === key) ?? {};
    for (const { doc } of editors) {
      const line = randomUUID();
      doc.getArray("lines").push([line]);
      written.push(line);
    }
    // A reader that starts with nothing must get the whole document, in the editors' order.
    const reader = open(key);
    const isSame = () => new Set([reader, ...editors].map((it) => linesOf(it).join())).size === 1;
    await until(isSame, "the copies converge", PROMPT_MS).finally(() => close(reader));
  },
  check: () => {
    for (const { editors, written } of documents) {
      expect(new Set(editors.flatMap(linesOf))).toEqual(new Set(written));
    }
  },
});
