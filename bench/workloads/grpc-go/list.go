package main

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"
)

// list reads the first PageKeys keys with their values, and checks the size of the page.
func (j *job) list(conn *grpc.ClientConn) error {
	ctx, cancel := context.WithTimeout(context.Background(), operationTimeout)
	defer cancel()
	method, request := "/quorate.v1.KeyValueService/List", appendNumber(nil, 4, uint64(j.PageKeys))
	if j.Store == "etcd" {
		// A key and a range end of "\x00" select all keys.
		allKeys := appendField(appendField(nil, 1, "\x00"), 2, "\x00")
		method, request = apis["etcd"].get, appendNumber(allKeys, 3, uint64(j.PageKeys))
	}
	// On the wire, etcd's unary response is a stream of one message.
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
	if err != nil {
		return err
	}
	pageBytes := 0
	for err = stream.SendMsg(request); err == nil; {
		var response []byte
		err = stream.RecvMsg(&response)
		pageBytes += len(response)
	}
	if !errors.Is(err, io.EOF) {
		return err
	}
	if pageBytes < j.PageKeys*len(j.Value) {
		return errWrongValue
	}
	return nil
}
