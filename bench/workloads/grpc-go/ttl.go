package main

import (
	"context"
	"fmt"
	"math/rand/v2"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Long enough that no key expires during a run.
const ttlSeconds = 3600

func leaseOf(keyNumber int) uint64 { return uint64(keyNumber) + 1 }

// putWithTTL writes a key that expires. etcd needs a lease for each key.
func (j *job) putWithTTL(ctx context.Context, conn *grpc.ClientConn, key string, lease uint64) error {
	ttl := appendNumber(nil, 1, ttlSeconds)
	method, request := j.putRequest(key, j.Value)
	if j.Store != "etcd" {
		return conn.Invoke(ctx, method, appendField(request, 8, string(ttl)), new([]byte))
	}
	// The lease already exists if a fill is repeated.
	err := conn.Invoke(ctx, etcdLeaseGrant, appendNumber(ttl, 2, lease), new([]byte))
	if err != nil && status.Code(err) != codes.FailedPrecondition {
		return err
	}
	return conn.Invoke(ctx, method, appendNumber(request, 3, lease), new([]byte))
}

// putNewWithTTL writes a new key with a TTL, without a condition.
func (j *job) putNewWithTTL(ctx context.Context, conn *grpc.ClientConn, _ int) error {
	id := rand.Uint64() >> 1
	return j.putWithTTL(ctx, conn, fmt.Sprintf("put-ttl/%016x", id), id)
}

// touch reads a key and restarts its TTL: with Expire, or as etcd's KeepAliveOnce does.
func (j *job) touch(ctx context.Context, conn *grpc.ClientConn, keyNumber int) error {
	key := j.key(keyNumber)
	isExpected, err := unaryStore{j, conn}.holds(ctx, key)
	if err = check(err, isExpected); err != nil {
		return err
	}
	var response []byte
	if j.Store != "etcd" {
		request := appendField(appendField(nil, 2, key), 4, string(appendNumber(nil, 1, ttlSeconds)))
		err = conn.Invoke(ctx, keyValue+"Expire", request, &response)
		return check(err, numberField(response, 1) == 1)
	}
	stream, err := openStream(ctx, conn, "/etcdserverpb.Lease/LeaseKeepAlive", appendNumber(nil, 1, leaseOf(keyNumber)), false)
	if err == nil {
		err = stream.RecvMsg(&response)
	}
	return check(err, numberField(response, 3) > 0)
}
