version: v2
modules:
  - path: proto
  - path: third_party
lint:
  use: [STANDARD, COMMENTS]
  ignore:
    # Declared as others define them.
    - third_party
  ignore_only:
    # The enum is scoped by the message Consistency, so that JSON and shells spell a level "QUORUM".
    ENUM_VALUE_PREFIX: [proto/quorate/v1/key_value.proto]
    ENUM_ZERO_VALUE_SUFFIX: [proto/quorate/v1/key_value.proto]
breaking:
  use: [FILE]
