/**
 * Descriptors in JSON, as HTTP answers carry them: 64-bit numbers are strings,
 * keys are {"utf8", "hex"}, what is absent is null. Reading is total and checks the bounds of
 * proto/cadastre/v1/common.proto.
 */

import type { GroupId } from "../../common/base/brands.ts";
import { type Bytes, EMPTY_BYTES } from "../../common/base/bytes.ts";
import { jsonToKey, type KeyJson, keyToJson } from "../../common/keys/text.ts";
import type { Descriptor, Owner } from "../../common/wire/api.ts";
import { checkedDescriptor } from "../../common/wire/status-details.ts";

export interface DescriptorJson {
  readonly rangeId: string;
  readonly keyspace: string;
  /** null: -inf. */
  readonly start: KeyJson | null;
  /** Exclusive; null: +inf. */
  readonly end: KeyJson | null;
  readonly epoch: string;
  readonly owner: { readonly nodeId: string; readonly incarnation: string } | null;
  readonly replicas: readonly { readonly nodeId: string; readonly inSync: boolean }[];
  readonly descriptorRevision: string;
  readonly group: number;
}

export function descriptorToJson(descriptor: Descriptor): DescriptorJson {
  const { epoch, owner, replicas, span, descriptorRevision, ...rest } = descriptor;
  return {
    ...rest,
    start: span.startKey.length === 0 ? null : keyToJson(span.startKey),
    end: span.endKey === undefined ? null : keyToJson(span.endKey),
    epoch: String(epoch),
    owner: owner === undefined ? null : { ...owner, incarnation: String(owner.incarnation) },
    replicas: replicas.map(({ inSync, nodeId }) => ({ nodeId, inSync })),
    descriptorRevision: String(descriptorRevision),
  };
}

/** Parses a descriptor. Returns undefined if the value is not one, or a field is out of bounds. */
export function jsonToDescriptor(json: unknown): Descriptor | undefined {
  const fields = fieldsOf(json);
  const startKey = boundOf(fields["start"]);
  const endKey = boundOf(fields["end"]);
  if (startKey === undefined || endKey === undefined) return undefined;
  return checkedDescriptor({
    rangeId: textOf(fields["rangeId"]),
    keyspace: textOf(fields["keyspace"]),
    span: { startKey, endKey },
    epoch: digitsOf(fields["epoch"]),
    owner: fields["owner"] === null ? undefined : ownerOf(fields["owner"]),
    replicas: itemsOf(fields["replicas"]).map((one) => {
      const { inSync, nodeId } = fieldsOf(one);
      return { nodeId: textOf(nodeId), inSync: inSync === true };
    }),
    descriptorRevision: digitsOf(fields["descriptorRevision"]),
    group: (Number.isInteger(fields["group"]) ? Number(fields["group"]) : NONE) as GroupId,
  });
}

/** No value of ours: the checks of the protobuf reader refuse it wherever it stands. */
const NONE = -1;

/** An open end is the empty key, as in protobuf. */
function boundOf(json: unknown): Bytes | undefined {
  if (json === null) return EMPTY_BYTES;
  const key = json === undefined ? undefined : jsonToKey(json);
  return key?.ok === true ? key.value : undefined;
}

function ownerOf(json: unknown): Owner {
  const { incarnation, nodeId } = fieldsOf(json);
  return { nodeId: textOf(nodeId), incarnation: digitsOf(incarnation) };
}

function digitsOf<T extends number>(json: unknown): T {
  return (typeof json === "string" && /^\d{1,20}$/.test(json) ? Number(json) : NONE) as T;
}

function textOf(json: unknown): string {
  return typeof json === "string" ? json : "";
}

/** The fields of an object; of anything else, none. */
export function fieldsOf(json: unknown): Readonly<Record<string, unknown>> {
  const isObject = typeof json === "object" && json !== null && !Array.isArray(json);
  return isObject ? (json as Readonly<Record<string, unknown>>) : {};
}

/** The items of a list; of anything else, none. */
export function itemsOf(json: unknown): readonly unknown[] {
  return Array.isArray(json) ? (json as readonly unknown[]) : [];
}
