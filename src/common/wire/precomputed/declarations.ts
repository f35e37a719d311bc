/**
 * What the proto files declare, as the codecs need it. The build replaces this module with its
 * values, so no process parses a proto file for them.
 */

import protobuf from "protobufjs";
import { assert } from "../../base/assert.ts";
import { parseProtos } from "../plain.ts";
import { PROTO_TEXTS } from "./proto-texts.ts";

/** The name is in camelCase. The type is a scalar's, such as "uint64", or a key of TYPES. */
export type DeclaredField = readonly [name: string, number: number, type: string, repeated?: true];

/** A message has fields, and an enum has values. */
export interface DeclaredType {
  readonly fields?: readonly DeclaredField[];
  /** The field numbers in each oneof. */
  readonly oneofs?: readonly (readonly number[])[];
  readonly values?: Readonly<Record<string, number>>;
}

export interface DeclaredMethod {
  readonly request: string;
  readonly answer: string;
  readonly streamsRequests: boolean;
  readonly streamsAnswers: boolean;
}

const types: Record<string, DeclaredType> = {};
const services: Record<string, Record<string, DeclaredMethod>> = {};

function nameOf(declared: protobuf.ReflectionObject | null): string {
  assert(declared !== null, "the proto files declare every type that they use");
  return declared.fullName.slice(1);
}

/** On the wire, a map is a list of messages with a key and a value. */
function declareField(field: protobuf.FieldBase): DeclaredField {
  const { id, name, resolvedType } = field;
  const type = resolvedType === null ? field.type : nameOf(resolvedType);
  if (!(field instanceof protobuf.MapField)) {
    return field.repeated ? [name, id, type, true] : [name, id, type];
  }
  const entry = `${nameOf(field)}Entry`;
  const key: DeclaredField = ["key", 1, field.keyType];
  types[entry] = { fields: [key, ["value", 2, type]] };
  return [name, id, entry, true];
}

function declareMethod(method: protobuf.Method): [string, DeclaredMethod] {
  const request = nameOf(method.resolvedRequestType);
  const answer = nameOf(method.resolvedResponseType);
  const { requestStream: streamsRequests = false, responseStream: streamsAnswers = false } = method;
  return [method.name, { request, answer, streamsRequests, streamsAnswers }];
}

function declare(one: protobuf.ReflectionObject): void {
  if (one instanceof protobuf.Type) {
    const oneofs = one.oneofsArray.map(({ fieldsArray }) => fieldsArray.map(({ id }) => id));
    types[nameOf(one)] = { fields: one.fieldsArray.map(declareField), oneofs };
  } else if (one instanceof protobuf.Enum) {
    types[nameOf(one)] = { values: { ...one.values } };
  } else if (one instanceof protobuf.Service) {
    services[nameOf(one)] = Object.fromEntries(one.methodsArray.map(declareMethod));
  }
  if (one instanceof protobuf.Namespace) one.nestedArray.forEach(declare);
}

declare(parseProtos(Object.keys(PROTO_TEXTS)).resolveAll());

/** Messages and enums, by their full names. */
export const TYPES: Readonly<Record<string, DeclaredType>> = types;

/** The methods of each service, by their names. */
export const SERVICE_METHODS: Readonly<Record<string, Readonly<Record<string, DeclaredMethod>>>> =
  services;
