/**
 * Free loopback ports, outside the range that outgoing connections are given.
 *
 * A port that was handed out has no listener until its server has started, and again while that
 * server restarts. A UDP socket with the same number reserves it, and leaves the TCP port free.
 * Every process that chooses ports here sees the reservation, which ends with its owner's process.
 */

import { createSocket, type Socket } from "node:dgram";
import { createServer } from "node:net";

export interface PortRange {
  readonly first: number;
  readonly count: number;
}

/** Runs have a range of their own, which single ports do not break up. */
const RUNS: PortRange = { first: 10_000, count: 9_900 };
const SINGLES: PortRange = { first: 20_000, count: 12_000 };
const ATTEMPTS = 100;

/** A run of many hours would use up the range, so the oldest reservations end. */
export const RESERVED_PORTS_MAX = 1_000;
const reservations: Socket[] = [];

/** Reserves and returns a base such that every port at these offsets from it is free. */
export async function freeBasePort(
  offsets: readonly number[],
  { first, count }: PortRange = RUNS,
): Promise<number> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const base = first + Math.floor(Math.random() * count);
    if (await reserveAll(new Set(offsets.map((offset) => base + offset)))) return base;
  }
  throw new Error(`no free ports found between ${first} and ${first + count - 1}`);
}

export function freePort(): Promise<number> {
  return freeBasePort([0], SINGLES);
}

export function freePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, freePort));
}

export async function freeAddress(): Promise<string> {
  return `127.0.0.1:${await freePort()}`;
}

export function freeAddresses(count: number): Promise<string[]> {
  return Promise.all(Array.from({ length: count }, freeAddress));
}

/** A base port for `cadastre dev`, whose three servers have three ports each, ten apart. */
export function freeClusterPort(): Promise<number> {
  return freeBasePort([0, 10, 20].flatMap((server) => [0, 1, 2].map((kind) => server + kind)));
}

async function reserveAll(ports: ReadonlySet<number>): Promise<boolean> {
  const sockets = (await Promise.all([...ports].map(reserve))).filter((one) => one !== undefined);
  // Only reserved ports are probed, because a probe could take a port from a starting server.
  const areFree =
    sockets.length === ports.size && (await Promise.all([...ports].map(isFree))).every(Boolean);
  if (areFree) reservations.push(...sockets);
  const excess = Math.max(0, reservations.length - RESERVED_PORTS_MAX);
  for (const socket of areFree ? reservations.splice(0, excess) : sockets) socket.close();
  return areFree;
}

function reserve(port: number): Promise<Socket | undefined> {
  return new Promise((resolve) => {
    const socket = createSocket("udp4").unref();
    socket.once("error", () => socket.close(() => resolve(undefined)));
    socket.bind(port, "127.0.0.1", () => resolve(socket));
  });
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}
