// No port is handed out twice, although nothing listens on it yet.
import { once } from "node:events";
import { createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { outputOf, startProgram } from "./child.ts";
import { freeBasePort, freePort, RESERVED_PORTS_MAX } from "./ports.ts";

const TYPESCRIPT = new URL("../../typescript.mjs", import.meta.url).href;
const PORTS = new URL("ports.ts", import.meta.url).href;
const NONE_FREE = "no free ports found";

/** Runs statements that use the module in another process, which must then end by itself. */
async function inOtherProcess(statements: string) {
  const program = `import { freeBasePort, freePort } from "${PORTS}"; ${statements}`;
  const words = ["--import", TYPESCRIPT, "--input-type=module", "--eval", program];
  return (await outputOf(startProgram(process.execPath, words))).trim();
}

async function listenOn(port: number) {
  const server = createServer().listen(port, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  return server;
}

test("a port is refused to this process and to others, and a server can listen on it", async () => {
  const first = await freePort();
  await expect(freeBasePort([0], { first, count: 1 })).rejects.toThrow(NONE_FREE);
  const again = `await freeBasePort([0], { first: ${first}, count: 1 })`;
  await expect(inOtherProcess(again)).rejects.toThrow(NONE_FREE);
  expect((await listenOn(first)).address()).toMatchObject({ port: first });
});

test("every port of a run is reserved", async () => {
  const base = await freeBasePort([0, 1, 10]);
  for (const first of [base, base + 1, base + 10]) {
    await expect(freeBasePort([0], { first, count: 1 })).rejects.toThrow(NONE_FREE);
  }
});

test("a port on which another program listens is not handed out until it is closed", async () => {
  const server = await listenOn(0);
  const range = { first: (server.address() as { port: number }).port, count: 1 };
  await expect(freeBasePort([0], range)).rejects.toThrow(NONE_FREE);
  await new Promise((resolve) => server.close(resolve));
  expect(await freeBasePort([0], range)).toBe(range.first);
});

test("only the oldest reservations of a long run end", async () => {
  const said = await inOtherProcess(`
    const range = { first: await freeBasePort([0]), count: 1 };
    const again = () => freeBasePort([0], range).then(() => "free", () => "reserved");
    for (let held = 1; held < ${RESERVED_PORTS_MAX}; held++) await freePort();
    console.log(await again());
    await freePort();
    console.log(await again());`);
  expect(said).toBe("reserved\nfree");
});
