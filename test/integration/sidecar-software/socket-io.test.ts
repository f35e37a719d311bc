// Socket.IO without an adapter or sticky sessions: the clients of a room always find each other.
import { randomUUID } from "node:crypto";
import { io, type ManagerOptions, type Socket } from "socket.io-client";
import { afterAll, expect } from "vitest";
import { scriptPath } from "../../kit/processes/builds.ts";
import { comesTrue, until } from "../../kit/processes/waiting.ts";
import { PROMPT_MS, testChanges } from "./changes.ts";
import { Deployment, KEYS } from "./deployment.ts";
import { flagsFor } from "./guide.ts";
import { WEBSOCKET_SETTINGS } from "./nginx.ts";

const deployment = await Deployment.start({
  flags: flagsFor("Socket.IO"),
  command: [process.execPath, scriptPath("sidecar-software/apps/chat.mjs")],
  nginxSettings: WEBSOCKET_SETTINGS,
});

interface Member {
  readonly socket: Socket;
  readonly heard: Set<string>;
}

const mistakes: string[] = [];

function join(room: string, options: Partial<ManagerOptions> = {}): Member {
  const socket = io(`http://${deployment.nginx.address}`, { query: { room }, ...options });
  const heard = new Set<string>();
  socket.on("said", (text: string) => {
    if (heard.has(text) || !text.startsWith(`${room} `)) mistakes.push(`${room} heard ${text}`);
    heard.add(text);
  });
  socket.on("disconnect", (reason) => {
    if (reason === "ping timeout") mistakes.push(`a client of ${room} was left in silence`);
  });
  return { socket, heard };
}

/** Messages that are on their way when a connection closes are lost, so the members try again. */
async function hearEachOther(room: string, members: readonly Member[]): Promise<boolean> {
  if (!members.every(({ socket }) => socket.connected)) return false;
  const texts = members.map(({ socket }) => {
    const text = `${room} ${randomUUID()}`;
    socket.emit("say", text);
    return text;
  });
  const isHeard = () => members.every(({ heard }) => texts.every((text) => heard.has(text)));
  return comesTrue(isHeard, 2_000);
}

/** The second member stays with long polling, as behind a firewall that blocks WebSockets. */
const rooms = new Map(KEYS.map((room) => [room, [join(room), join(room, { upgrade: false })]]));
afterAll(() => [...rooms.values()].flat().forEach(({ socket }) => socket.close()));

testChanges(deployment, {
  pauseMs: 1_500,
  use: async (room) => {
    const members = rooms.get(room) ?? [];
    // The third member is always new, so handshakes and upgrades meet every phase of a change.
    members[2]?.socket.close();
    members[2] = join(room);
    await until(() => hearEachOther(room, members), "the members hear each other", PROMPT_MS);
  },
  check: () => expect(mistakes).toEqual([]),
});
