/**
 * Which boot of the kernel this process runs on. A lock proves a process dead only within one boot
 * of one machine.
 */

import { readFile } from "node:fs/promises";

const BOOT_ID_FILE = "/proc/sys/kernel/random/boot_id";

/**
 * Drawn by the kernel at each boot, as 32 hex digits with dashes; undefined where there is no such
 * kernel. A suspended and resumed machine keeps it, and so does the copy of a virtual one.
 */
export async function readBootId(): Promise<string | undefined> {
  try {
    const text = (await readFile(BOOT_ID_FILE, "utf8")).trim();
    return /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(text) ? text : undefined;
  } catch {
    return undefined;
  }
}
