version: v2
inputs:
  - proto_file: ../../proto/quorate/v1/key_value.proto
  - proto_file: ../../proto/quorate/v1/lock.proto
plugins:
  - local: [go, tool, protoc-gen-go]
    out: gen
  - local: [go, tool, protoc-gen-go-grpc]
    out: gen
