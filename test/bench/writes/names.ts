/** The keys and ids that the benchmark makes up. */

const ENCODER = new TextEncoder();

/** 20 bytes, as keys of a tenant and a bucket have. */
export function keyOf(at: number): Uint8Array {
  return ENCODER.encode(`tenant-${String(at).padStart(8, "0")}/0000`);
}

export function uuidOf(nodeId: string): string {
  return Buffer.from(nodeId).toString("hex").slice(-32).padStart(32, "0");
}
