// Original file: proto/cadastre/v1/keyspaces.proto

export const Placement = {
  PLACEMENT_UNSPECIFIED: 'PLACEMENT_UNSPECIFIED',
  MANUAL: 'MANUAL',
  AUTO: 'AUTO',
} as const;

export type Placement =
  | 'PLACEMENT_UNSPECIFIED'
  | 0
  | 'MANUAL'
  | 1
  | 'AUTO'
  | 2

export type Placement__Output = typeof Placement[keyof typeof Placement]
