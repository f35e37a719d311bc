// service.ts PORT SIDECAR_PORT
// A service behind `cadastre sidecar --state` that serves the accounts of test/kit/ledger. The test
// calls two paths directly, each with an order's id as the body:
//   /hold  when the order comes, make its changes, and then wait for /late
//   /late  misuse the order's URL, answer with the statuses, and let a held order respond
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import {
  fire,
  ON_PURPOSE,
  type Order,
  post,
  statementOf,
  type Tools,
} from "../../kit/ledger/account.ts";

type Page = { rows: { name: string; base64: string }[]; next: string | null };

const [port, sidecarPort] = process.argv.slice(2).map(Number);
/** By the order's id, as is `holds`. */
const urls = new Map<string, string>();
const holds = new Map<string, PromiseWithResolvers<void>>();

function stateAt(url: string): Tools["state"] {
  const call = async (method: string, path: string, body?: string): Promise<Buffer | undefined> => {
    const response = await fetch(url + path, { method, body: body ?? null });
    const bytes = Buffer.from(await response.arrayBuffer());
    if (response.ok) return bytes;
    if (response.status === 404) return undefined;
    throw new Error(`${method} ${path} was answered with ${response.status}: ${bytes.toString()}`);
  };
  const pathOf = (row: string): string => `/rows/${encodeURIComponent(row)}`;
  return {
    get: (row) => call("GET", pathOf(row)),
    put: async (row, value) => void (await call("PUT", pathOf(row), String(value))),
    delete: async (row) => void (await call("DELETE", pathOf(row))),
    setAlarm: async (atMs) => void (await call("PUT", "/alarm", String(atMs))),
    deleteAlarm: async () => void (await call("DELETE", "/alarm")),
    list: async (options = {}) => {
      const given = Object.entries(options).filter(([, value]) => value !== undefined);
      const query = new URLSearchParams(given as [string, string][])
        .toString()
        .replaceAll("+", "%20");
      const page = JSON.parse(String(await call("GET", `/rows?${query}`))) as Page;
      const rows = page.rows.map(({ base64, name }) => ({
        name,
        value: Buffer.from(base64, "base64"),
      }));
      return { rows, next: page.next ?? undefined };
    },
  };
}

function toolsOf({ headers }: IncomingMessage): Tools {
  return {
    state: stateAt(String(headers["cadastre-state"])),
    keyspace: String(headers["cadastre-keyspace"]),
    nowMs: () => Date.now(),
    pause: () => setTimeout(Math.random() * 10),
    send: async (key, order) => {
      // An alarm has the same operation id in every run, so its payment takes effect once.
      const response = await fetch(`http://127.0.0.1:${sidecarPort}/accounts/${key}`, {
        method: "POST",
        headers: { "cadastre-operation": String(headers["cadastre-operation"]) },
        body: JSON.stringify(order),
      });
      const answer = await response.text();
      if (!response.ok) throw new Error(`the payment was answered with ${answer}`);
    },
  };
}

async function callLate(id: string): Promise<number[]> {
  const url = urls.get(id);
  const statuses = [];
  for (const path of url === undefined ? [] : ["/rows/balance", "/alarm"]) {
    const response = await fetch(url + path, { method: "PUT", body: "0.5" });
    await response.arrayBuffer();
    statuses.push(response.status);
  }
  holds.get(id)?.resolve();
  return statuses;
}

async function answer(request: IncomingMessage): Promise<{ status?: number; body?: string }> {
  const { headers, method, url } = request;
  const body = await text(request);
  if (url === "/late") return { body: JSON.stringify(await callLate(body)) };
  if (url === "/hold") holds.set(body, Promise.withResolvers());
  if (headers["cadastre-state"] === undefined) return {};
  if (method === "GET") return { body: JSON.stringify(await statementOf(toolsOf(request))) };
  if (headers["cadastre-event"] === "alarm") {
    process.stdout.write("an alarm runs\n");
    await fire(toolsOf(request));
    return {};
  }
  const order = JSON.parse(body) as Order;
  urls.set(order.id, String(headers["cadastre-state"]));
  const response = await post(toolsOf(request), order);
  if (holds.has(order.id)) process.stdout.write(`${order.id} is held\n`);
  await holds.get(order.id)?.promise;
  return response;
}

function fail(request: IncomingMessage, response: ServerResponse, error: Error): void {
  // Some servers close the connection when a handler throws, and others answer with 500.
  if (error.message === ON_PURPOSE && request.url !== "/") response.destroy();
  else response.writeHead(500).end(error.message);
}

createServer((request, response) => {
  answer(request).then(
    ({ body, status = 200 }) => response.writeHead(status).end(body),
    (error: Error) => fail(request, response, error),
  );
}).listen(port, "127.0.0.1", () => process.stdout.write("listening\n"));
process.once("disconnect", () => process.exit());
