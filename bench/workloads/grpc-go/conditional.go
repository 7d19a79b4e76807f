package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
)

// create writes a new key with a TTL, on condition that the key is absent.
func (j *job) create(ctx context.Context, conn *grpc.ClientConn, _ int) error {
	id := rand.Uint64() >> 1
	key, ttl := fmt.Sprintf("create:%016x", id), appendNumber(nil, 1, ttlSeconds)
	method, appliedField := keyValue+"Put", protowire.Number(4)
	request := appendField(appendField(nil, 2, key), 4, j.Value)
	request = appendNumber(appendField(request, 8, string(ttl)), 11, 1)
	if j.Store == "etcd" {
		if err := conn.Invoke(ctx, etcdLeaseGrant, appendNumber(ttl, 2, id), new([]byte)); err != nil {
			return err
		}
		method, appliedField, request = etcdTxn, 2, etcdPutIf(key, 0, j.Value, id)
	}
	var response []byte
	err := conn.Invoke(ctx, method, request, &response)
	return check(err, numberField(response, appliedField) != 0)
}

// increment adds one to a counter. For etcd, it reads the counter and retries a compare-and-set.
func (j *job) increment(ctx context.Context, conn *grpc.ClientConn, keyNumber int) error {
	key := fmt.Sprintf("counter:%06d", keyNumber)
	var response []byte
	if j.Store != "etcd" {
		request := appendField(nil, 2, key)
		if j.HasRequestID {
			request = appendField(request, 7, strconv.FormatUint(rand.Uint64(), 16))
		}
		return conn.Invoke(ctx, keyValue+"Increment", request, &response)
	}
	err := conn.Invoke(ctx, etcdRange, appendField(nil, 1, key), &response)
	for entry := field(response, 2); err == nil; entry = field(field(field(response, 3), 1), 2) {
		// An absent counter has the count 0 and the revision 0.
		count, _ := strconv.Atoi(string(field(entry, 5)))
		err = conn.Invoke(ctx, etcdTxn, etcdPutIf(key, numberField(entry, 3), strconv.Itoa(count+1), 0), &response)
		if hasSucceeded := numberField(response, 2) != 0; hasSucceeded {
			break
		}
	}
	return err
}

// etcdPutIf encodes a transaction that writes the key if it has the revision, and otherwise reads it.
func etcdPutIf(key string, revision uint64, value string, lease uint64) []byte {
	const targetModRevision = 2
	compare := appendNumber(appendField(appendNumber(nil, 2, targetModRevision), 3, key), 6, revision)
	put := appendNumber(appendField(appendField(nil, 1, key), 2, value), 3, lease)
	success := appendField(nil, 2, string(put))
	failure := appendField(nil, 1, string(appendField(nil, 1, key)))
	return appendField(appendField(appendField(nil, 1, string(compare)), 2, string(success)), 3, string(failure))
}
