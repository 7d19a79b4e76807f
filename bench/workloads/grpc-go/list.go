package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
)

// listPrefix divides the keys into groups of FanOut.
func (j *job) listPrefix(keyNumber int) string {
	return fmt.Sprintf("%s%d/", j.Prefix, keyNumber%(j.OwnKeys/j.FanOut))
}

// list reads one group of keys, and checks their number and values.
func (j *job) list(ctx context.Context, conn *grpc.ClientConn, keyNumber int) error {
	prefix := j.listPrefix(keyNumber)
	method, request, entryField := keyValue+"List", appendField(nil, 1, prefix), protowire.Number(1)
	if j.Store == "etcd" {
		method, request, entryField = etcdRange, etcdPrefix(prefix), 2
	}
	entries := 0
	stream, err := openStream(ctx, conn, method, request, false)
	for err == nil {
		var response []byte
		err = stream.RecvMsg(&response)
		for entry := range fields(response, entryField) {
			// The value is field 5 in both stores.
			if string(field(entry, 5)) != j.Value {
				return errWrongValue
			}
			entries++
		}
	}
	if !errors.Is(err, io.EOF) {
		return err
	}
	return check(nil, entries == j.FanOut)
}
