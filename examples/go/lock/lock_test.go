package main

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	kv "quorate-example/gen/quorate/v1"
)

// freeLocks grants every lock for a minute.
type freeLocks struct{ kv.LockServiceClient }
type grantStream struct{ grpc.ClientStream }

func (freeLocks) Acquire(context.Context, *kv.AcquireRequest, ...grpc.CallOption) (kv.LockService_AcquireClient, error) {
	return grantStream{}, nil
}

func (freeLocks) Release(context.Context, *kv.ReleaseRequest, ...grpc.CallOption) (*kv.ReleaseResponse, error) {
	return &kv.ReleaseResponse{}, nil
}

func (grantStream) Recv() (*kv.AcquireResponse, error) {
	return &kv.AcquireResponse{ValidFor: durationpb.New(time.Minute)}, nil
}

func TestLeaseRunsOutAfterCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		err := WithLock(ctx, freeLocks{}, "job", time.Minute, func(context.Context, string) error {
			cancel()
			time.Sleep(2 * time.Minute)
			return nil
		})
		if !errors.Is(err, ErrLockLost) {
			t.Fatalf("got %v, want ErrLockLost", err)
		}
	})
}
