package main

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
)

const (
	lockName         = "bench"
	firstTTLSeconds  = 5
	etcdLeaseSeconds = 600
)

// holders counts the callers between a grant and their release.
var holders atomic.Int64

// locker returns the operation of one caller: acquire the lock and release it at once.
func (j *job) locker(conns []*grpc.ClientConn, caller int) func(context.Context, int) error {
	next := func() *grpc.ClientConn {
		switch j.Routing {
		case "any-node":
			return conns[rand.N(len(conns))]
		case "first-node":
			return conns[0]
		}
		return conns[caller*connectionsPerNode%len(conns)]
	}
	acquire, release := acquireQuorate, "/quorate.v1.LockService/Release"
	if j.Store == "etcd" {
		acquire, release = etcdAcquirer(next()), "/v3lockpb.Lock/Unlock"
	}
	return func(ctx context.Context, _ int) error {
		handle, err := acquire(ctx, next)
		if err != nil {
			return err
		}
		if holders.Add(1) > 1 {
			err = errWrongValue
		}
		request := appendField(nil, 1, string(handle))
		holders.Add(-1)
		if failure := next().Invoke(ctx, release, request, new([]byte)); failure != nil {
			return failure
		}
		return err
	}
}

type acquirer func(ctx context.Context, next func() *grpc.ClientConn) (handle []byte, err error)

func acquireQuorate(ctx context.Context, next func() *grpc.ClientConn) ([]byte, error) {
	sent := time.Now()
	stream, err := next().NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/quorate.v1.LockService/Acquire")
	if err != nil {
		return nil, err
	}
	request := appendField(appendField(nil, 1, lockName), 7, string(appendNumber(nil, 1, firstTTLSeconds)))
	if err := stream.SendMsg(request); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	var response []byte
	if err := stream.RecvMsg(&response); err != nil {
		return nil, err
	}
	lease := field(response, 2)
	if time.Since(sent) < time.Duration(numberField(field(response, 4), 1))*time.Second {
		return lease, nil
	}
	return lease, next().Invoke(ctx, "/quorate.v1.LockService/Renew", appendField(nil, 1, string(lease)), &response)
}

// etcdAcquirer grants one lease for all acquisitions of a caller, as an etcd session does.
func etcdAcquirer(conn *grpc.ClientConn) acquirer {
	ctx, cancel := context.WithTimeout(context.Background(), operationTimeout)
	defer cancel()
	lease := rand.Uint64() >> 1
	grant := appendNumber(appendNumber(nil, 1, etcdLeaseSeconds), 2, lease)
	must(conn.Invoke(ctx, etcdLeaseGrant, grant, new([]byte)))
	request := appendNumber(appendField(nil, 1, lockName), 2, lease)
	return func(ctx context.Context, next func() *grpc.ClientConn) ([]byte, error) {
		var response []byte
		err := next().Invoke(ctx, "/v3lockpb.Lock/Lock", request, &response)
		return field(response, 2), err
	}
}
