// Loaded into a storage node's process before its own code: connections to the servers go by the
// ways that CADASTRE_TEST_WAYS names, and SIGUSR2 holds the event loop up for CADASTRE_TEST_BLOCK_MS.
import { writeSync } from "node:fs";
import net from "node:net";

const ways = new Map(JSON.parse(process.env.CADASTRE_TEST_WAYS ?? "[]"));
const blockMs = Number(process.env.CADASTRE_TEST_BLOCK_MS);

const { connect } = net;
net.connect = (target, ...rest) => {
  const [host, port] = ways.get(`${target?.host}:${target?.port}`)?.split(":") ?? [];
  const there = port === undefined ? target : { ...target, host, port: Number(port) };
  return connect(there, ...rest);
};

process.on("SIGUSR2", () => {
  writeSync(1, "loop blocked\n");
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, blockMs);
});
