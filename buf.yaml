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
    # Enums are scoped by a message, so that JSON and shells spell a value "QUORUM" or "LEADER".
    ENUM_VALUE_PREFIX: [proto/quorate/v1/key_value.proto, proto/quorate/v1/lock.proto]
    ENUM_ZERO_VALUE_SUFFIX: [proto/quorate/v1/key_value.proto, proto/quorate/v1/lock.proto]
breaking:
  use: [FILE]
