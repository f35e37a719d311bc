// Original file: proto/cadastre/v1/keyspaces.proto

export const HashFunction = {
  HASH_FUNCTION_UNSPECIFIED: 'HASH_FUNCTION_UNSPECIFIED',
  GIVEN: 'GIVEN',
  XXH64: 'XXH64',
  MURMUR3_CASSANDRA: 'MURMUR3_CASSANDRA',
  CRC16_REDIS: 'CRC16_REDIS',
} as const;

export type HashFunction =
  | 'HASH_FUNCTION_UNSPECIFIED'
  | 0
  | 'GIVEN'
  | 1
  | 'XXH64'
  | 2
  | 'MURMUR3_CASSANDRA'
  | 3
  | 'CRC16_REDIS'
  | 4

export type HashFunction__Output = typeof HashFunction[keyof typeof HashFunction]
