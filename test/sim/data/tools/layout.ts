/** The keyspaces of the nodes that copy with their store's own tool. All have local data. */

/** Only such nodes serve it. */
export const TOOLS = "tools";
/** The same, with hashed keys. It is mostly idle, and at times deleted and created again. */
export const TOOL_SCRATCH = "tool-scratch";
/** In some seeds, nodes of both kinds serve this one. */
export const SHARED = "shared";

export function isToolNode(nodeId: string): boolean {
  return /^t\d+$/.test(nodeId);
}
