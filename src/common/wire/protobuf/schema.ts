/**
 * Field numbers, types and methods from the proto files. Codecs take them from here, so the proto
 * files stay the only place that numbers a field.
 */

import { defined } from "../../base/assert.ts";
import { type DeclaredType, SERVICE_METHODS, TYPES } from "../precomputed/declarations.ts";

export interface ProtoField {
  /** In camelCase. */
  readonly name: string;
  /** With its message, for assertions. */
  readonly fullName: string;
  readonly number: number;
  /** Such as "TYPE_UINT64". */
  readonly type: string;
  readonly isRepeated: boolean;
  /** The message or enum that the field holds. */
  readonly target: () => ProtoType;
}

/** A message or an enum. */
export class ProtoType {
  readonly fullName: string;
  readonly #declared: DeclaredType;

  /** Takes a name such as "cadastre.v1.Owner". */
  constructor(fullName: string) {
    this.fullName = fullName;
    this.#declared = defined(TYPES[fullName], `${fullName} is in the proto files`);
  }

  get name(): string {
    return this.fullName.slice(this.fullName.lastIndexOf(".") + 1);
  }

  /** In the order of the proto file. */
  get fields(): readonly ProtoField[] {
    return (this.#declared.fields ?? []).map(([name, number, type, isRepeated = false]) => ({
      name,
      fullName: `${this.fullName}.${name}`,
      number,
      type: kindOf(type),
      isRepeated,
      target: () => new ProtoType(type),
    }));
  }

  /** The field numbers in each oneof. */
  get oneofs(): readonly (readonly number[])[] {
    return this.#declared.oneofs ?? [];
  }

  /** An enum's values by name. */
  get values(): ReadonlyMap<string, number> {
    return new Map(Object.entries(defined(this.#declared.values, `${this.fullName} is an enum`)));
  }
}

function kindOf(type: string): string {
  const declared = TYPES[type];
  if (declared === undefined) return `TYPE_${type.toUpperCase()}`;
  return declared.values === undefined ? "TYPE_MESSAGE" : "TYPE_ENUM";
}

export interface ProtoMethod {
  readonly name: string;
  /** `/cadastre.v1.Directory/Lookup` */
  readonly path: string;
  readonly requestType: ProtoType;
  readonly answerType: ProtoType;
  readonly streamsRequests: boolean;
  readonly streamsAnswers: boolean;
}

export function protoMethod(service: string, method: string): ProtoMethod {
  const declared = defined(SERVICE_METHODS[service]?.[method], `${service} has a method ${method}`);
  return {
    name: method,
    path: `/${service}/${method}`,
    requestType: new ProtoType(declared.request),
    answerType: new ProtoType(declared.answer),
    streamsRequests: declared.streamsRequests,
    streamsAnswers: declared.streamsAnswers,
  };
}

export function protoMethodsOf(service: string): readonly ProtoMethod[] {
  const methods = defined(SERVICE_METHODS[service], `${service} is in the proto files`);
  return Object.keys(methods).map((method) => protoMethod(service, method));
}
