// What a server has seen its peers acknowledge outlasts its process (law 30).
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { LogIndex, ServerId, Term } from "../../../src/common/base/brands.ts";
import { NodeFileStore } from "../../../src/common/disk/node-files.ts";
import {
  PEER_ACKNOWLEDGEMENTS_FILE,
  PeerAcknowledgements,
  type PeerAcknowledgementsOptions,
  WRITE_DELAY_MS,
} from "../../../src/directory/server/process/peer-acknowledgements.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { envelope } from "../../integration/net/support.ts";

const PEER = 2 as ServerId;

function setUp() {
  const dir = mkdtempSync(join(tmpdir(), "cadastre-peers-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const files = new NodeFileStore(dir);
  const clock = new VirtualClock();
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const options = { files, storeUuid: "ours", isRemoved: () => false, timers: clock, logger };
  const open = (more: Partial<PeerAcknowledgementsOptions> = {}) =>
    PeerAcknowledgements.open({ ...options, ...more });
  const storedIndexes = async () => (await open()).of(PEER).all.map(({ index }) => index);
  return { dir, files, clock, logger, open, storedIndexes };
}

function hear(acknowledgements: PeerAcknowledgements, index: number): void {
  const result = { kind: "accepted", matchIndex: index as LogIndex } as const;
  const message = { kind: "appendEntriesReply", term: 3 as Term, result } as const;
  acknowledgements.of(PEER).note(envelope(message), "nonce");
}

test("many acknowledgements share one late write, and an idle peer causes none", async () => {
  const { clock, files, open, storedIndexes } = setUp();
  const publish = vi.spyOn(files, "publish");
  const running = await open();
  for (let index = 1; index <= 100; index++) hear(running, index);
  expect(await storedIndexes()).toEqual([]);
  await clock.advance(WRITE_DELAY_MS);
  await expect.poll(storedIndexes).toEqual([100]);
  hear(running, 100);
  await clock.advance(10 * WRITE_DELAY_MS);
  await running.close();
  expect(publish).toHaveBeenCalledTimes(1);
});

test("a stop writes at once, and the next process keeps what it does not hear again", async () => {
  const { open, storedIndexes } = setUp();
  for (const index of [7, 5]) {
    const running = await open();
    hear(running, index);
    await running.close();
    expect(await storedIndexes()).toEqual([7]);
  }
});

test("the new store of a restore or a recovery ignores what the old one has seen", async () => {
  const { open } = setUp();
  const running = await open();
  hear(running, 7);
  await running.close();
  expect((await open({ storeUuid: "new" })).of(PEER).all).toEqual([]);
});

test("a removed server leaves the file", async () => {
  const { open, storedIndexes } = setUp();
  const running = await open({ isRemoved: () => true });
  hear(running, 7);
  await running.close();
  expect(await storedIndexes()).toEqual([]);
});

test("a damaged file accuses no peer, and is named in the log", async () => {
  const { dir, logger, open, storedIndexes } = setUp();
  const running = await open();
  hear(running, 7);
  await running.close();
  const path = join(dir, PEER_ACKNOWLEDGEMENTS_FILE);
  const content = readFileSync(path);
  for (const [at, byte] of content.entries()) {
    writeFileSync(path, content.with(at, byte ^ 0x10));
    expect(await storedIndexes()).toEqual([]);
  }
  expect(logger.warn).toHaveBeenCalledTimes(content.length);
});

test("a write that has failed is made again", async () => {
  const { clock, files, logger, open, storedIndexes } = setUp();
  vi.spyOn(files, "remove").mockRejectedValueOnce(new Error("the disk is full"));
  hear(await open(), 7);
  await clock.advance(2 * WRITE_DELAY_MS);
  await expect.poll(storedIndexes).toEqual([7]);
  expect(logger.warn).toHaveBeenCalledTimes(1);
});
