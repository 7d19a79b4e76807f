package main

import (
	"context"
	"iter"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
)

// openStream sends one request. On the wire, a unary response is a stream of one message.
func openStream(ctx context.Context, conn *grpc.ClientConn, method string, request []byte, staysOpen bool) (grpc.ClientStream, error) {
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: staysOpen}, method)
	if err != nil {
		return nil, err
	}
	return stream, stream.SendMsg(request)
}

// etcdPrefix encodes the key and range end that select a prefix.
func etcdPrefix(prefix string) []byte {
	end := []byte(prefix)
	end[len(end)-1]++
	return appendField(appendField(nil, 1, prefix), 2, string(end))
}

func appendField(to []byte, number protowire.Number, text string) []byte {
	return protowire.AppendString(protowire.AppendTag(to, number, protowire.BytesType), text)
}

func appendNumber(to []byte, number protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(to, number, protowire.VarintType), value)
}

// fields yields the content of each occurrence of a field: its bytes, or its encoded varint.
func fields(message []byte, wanted protowire.Number) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(message) > 0 {
			number, kind, length := protowire.ConsumeField(message)
			must(protowire.ParseError(length))
			content := message[protowire.SizeTag(number):length]
			if kind == protowire.BytesType {
				content, _ = protowire.ConsumeBytes(content)
			}
			if number == wanted && !yield(content) {
				return
			}
			message = message[length:]
		}
	}
}

// field returns the content of a field, or nil if the message has none.
func field(message []byte, wanted protowire.Number) []byte {
	for content := range fields(message, wanted) {
		return content
	}
	return nil
}

// numberField returns the value of a varint field, or 0 if the message has none.
func numberField(message []byte, wanted protowire.Number) uint64 {
	value, _ := protowire.ConsumeVarint(field(message, wanted))
	return value
}

// check turns an unexpected response to a successful call into errWrongValue.
func check(err error, isExpected bool) error {
	if err == nil && !isExpected {
		return errWrongValue
	}
	return err
}
