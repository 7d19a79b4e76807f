package main

import (
	"context"
	"crypto/rand"
	"errors"
	mathrand "math/rand/v2"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"quorate-example/cluster"
	kv "quorate-example/gen/quorate/v1"
)

const (
	// Short, so that a renewal that reaches a frozen node leaves time to try another.
	callTimeout = time.Second
	retryDelay  = 100 * time.Millisecond
	// A grant that is lost with its node blocks the lock this long.
	firstTTL = 5 * time.Second
	// A waiter keeps its place in the queue for a second.
	backoffMax   = 800 * time.Millisecond
	releaseTries = 5
)

// ErrLockLost means that the lease ran out, so another process may hold the lock.
var ErrLockLost = errors.New("lock lost")

// WithLock waits for a lock and renews it while work runs. Work must stop when its context is
// cancelled, and should send the fencing token with every write that the lock protects.
// Cancelling ctx also stops the renewals.
// The error matches ErrLockLost if the lease ran out before work returned.
func WithLock(ctx context.Context, locks kv.LockServiceClient, name string, ttl time.Duration,
	work func(ctx context.Context, token string) error) error {
	held, err := acquire(ctx, locks, name, ttl)
	if err != nil {
		return err
	}
	defer held.release(ctx)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for sleep(ctx, held.remaining()/3) && held.renew(ctx, held.remaining()) {
		}
		cancel(ErrLockLost)
	}()
	check := func() {
		if held.remaining() <= 0 {
			cancel(ErrLockLost)
		}
	}
	err = work(checkedContext{ctx, check}, held.token)
	// If the caller cancelled first, the cause does not show a lease that ran out afterwards.
	if held.remaining() <= 0 || context.Cause(ctx) == ErrLockLost {
		return errors.Join(ErrLockLost, err)
	}
	return err
}

// checkedContext reads the clock on every use. After a freeze, the work may run before any timer.
type checkedContext struct {
	context.Context
	check func()
}

func (c checkedContext) Done() <-chan struct{} { c.check(); return c.Context.Done() }
func (c checkedContext) Err() error            { c.check(); return c.Context.Err() }

type lease struct {
	locks      kv.LockServiceClient
	id, token  string
	validUntil atomic.Pointer[time.Time]
}

func acquire(ctx context.Context, locks kv.LockServiceClient, name string, ttl time.Duration) (*lease, error) {
	// Retries send the same WaiterId, which keeps their place in the queue.
	request := &kv.AcquireRequest{
		Name: name, Ttl: durationpb.New(ttl), FirstTtl: durationpb.New(firstTTL), WaiterId: rand.Text(),
	}
	// Without backoff, the retries of many refused waiters would delay the holder's calls.
	for backoff := retryDelay; ; backoff = min(2*backoff, backoffMax) {
		sent := time.Now()
		grant, err := receiveGrant(ctx, locks, request)
		if err == nil {
			held := &lease{locks: locks, id: grant.Lease, token: grant.Token}
			held.extend(sent, grant.ValidFor)
			// After a long wait, too little of ValidFor may be left to retry the first renewal.
			if held.remaining() > 2*callTimeout || held.renew(ctx, ttl) {
				return held, nil
			}
			held.release(ctx)
		} else if ctx.Err() == nil {
			if !cluster.IsTransient(err) {
				return nil, err
			}
			cluster.LogRetry(err)
		}
		if !sleep(ctx, backoff/2+mathrand.N(backoff/2)) {
			return nil, ctx.Err()
		}
	}
}

func receiveGrant(ctx context.Context, locks kv.LockServiceClient, request *kv.AcquireRequest) (*kv.AcquireResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // Frees the stream.
	stream, err := locks.Acquire(ctx, request)
	if err != nil {
		return nil, err
	}
	return stream.Recv()
}

// extend counts from before the request was sent, on the monotonic clock. An unset validFor is 0.
func (l *lease) extend(sent time.Time, validFor *durationpb.Duration) {
	l.validUntil.Store(new(sent.Add(validFor.AsDuration())))
}

func (l *lease) remaining() time.Duration { return time.Until(*l.validUntil.Load()) }

// renew retries until a node responds or the timeout passes. Each try goes to the next node.
func (l *lease) renew(ctx context.Context, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		sent := time.Now()
		try, cancelTry := context.WithTimeout(ctx, callTimeout)
		response, err := l.locks.Renew(try, &kv.RenewRequest{Lease: l.id})
		cancelTry()
		if err == nil {
			l.extend(sent, response.ValidFor)
			return response.GetHeld()
		}
		if !sleep(ctx, retryDelay) {
			return false
		}
		cluster.LogRetry(err)
	}
}

// release retries a few times, because the next waiter would otherwise wait for the whole TTL.
func (l *lease) release(ctx context.Context) {
	for range releaseTries {
		try, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
		_, err := l.locks.Release(try, &kv.ReleaseRequest{Lease: l.id})
		cancel()
		if !cluster.IsTransient(err) {
			return
		}
	}
}

// sleep reports whether ctx is still active afterwards.
func sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(duration):
	}
	return ctx.Err() == nil
}
