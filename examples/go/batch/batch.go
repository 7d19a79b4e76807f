// Package batch lets any number of goroutines share Pipeline streams, one per node.
// Calls that are queued while a message is being sent share the next message.
package batch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"quorate-example/cluster"
	kv "quorate-example/gen/quorate/v1"
)

const (
	// A message may have about 4 MB, so use smaller batches for values over 40 kB.
	callsPerMessage = 100
	queueLength     = 1024
	backoff         = 100 * time.Millisecond
)

// ErrUnknownOutcome marks a call without a response. If it is a write, it may have been applied.
var ErrUnknownOutcome = errors.New("unknown outcome")

// Client is safe for concurrent use.
type Client struct{ queue chan *attempt }

type attempt struct {
	ctx  context.Context
	call *kv.PipelineCall
	done chan outcome // Buffered, because the caller may have stopped waiting.
}

// An outcome with neither field set means that the node did not execute the call.
type outcome struct {
	answer *kv.PipelineAnswer
	err    error
}

// New keeps one stream open on each connection until ctx ends. Pass one connection per node.
// All open streams take calls from one queue, so a node that is down receives none.
func New(ctx context.Context, nodes ...*grpc.ClientConn) *Client {
	client := &Client{queue: make(chan *attempt, queueLength)}
	for _, node := range nodes {
		go func() {
			for ; ctx.Err() == nil; time.Sleep(backoff) {
				if err := client.runStream(ctx, kv.NewKeyValueServiceClient(node)); err != nil && ctx.Err() == nil {
					cluster.LogRetry(err)
				}
			}
		}()
	}
	return client
}

// Do executes a call at most once and waits for its response. The call needs no ID.
// A call that a node did not execute is resent until ctx ends, so give ctx a deadline.
// The error is the call's own gRPC status, or wraps ErrUnknownOutcome.
func (c *Client) Do(ctx context.Context, call *kv.PipelineCall) (*kv.PipelineAnswer, error) {
	for ; ; time.Sleep(backoff) {
		next := &attempt{ctx, call, make(chan outcome, 1)}
		select {
		case c.queue <- next:
		case <-ctx.Done():
			return nil, status.FromContextError(ctx.Err()).Err()
		}
		var result outcome
		select {
		case result = <-next.done:
		case <-ctx.Done():
			result.err = status.FromContextError(ctx.Err()).Err()
		}
		if result.err != nil {
			return nil, fmt.Errorf("%w: %w", ErrUnknownOutcome, result.err)
		}
		if result.answer != nil && !isSafeToResend(result.answer) {
			return result.answer, status.ErrorProto(result.answer.GetError())
		}
	}
}

// isSafeToResend reports whether a node rejected the call for a transient reason, without applying it.
func isSafeToResend(answer *kv.PipelineAnswer) bool {
	if answer.GetError() == nil {
		return false
	}
	failure := status.FromProto(answer.GetError())
	for _, detail := range failure.Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok {
			return info.Metadata["mayHaveApplied"] == "false" && cluster.IsTransient(failure.Err())
		}
	}
	return false
}

// runStream returns once the stream has ended and each of its calls has an outcome.
func (c *Client) runStream(ctx context.Context, store kv.KeyValueServiceClient) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	opened, err := store.Pipeline(ctx)
	if err != nil {
		return err
	}
	s := &stream{KeyValueService_PipelineClient: opened, pending: map[uint32]*attempt{}}
	// The node stops reading while its responses are unread, so one goroutine cannot do both.
	var sender sync.WaitGroup
	sender.Go(func() { s.sendFrom(ctx, c.queue) })
	err = s.receive()
	cancel()
	sender.Wait()
	// A node that shuts down ends the stream with OK, and has not executed the remaining calls.
	for _, unanswered := range s.pending {
		unanswered.done <- outcome{err: err}
	}
	return err
}

type stream struct {
	kv.KeyValueService_PipelineClient
	mutex   sync.Mutex
	pending map[uint32]*attempt
	lastID  uint32
}

func (s *stream) sendFrom(ctx context.Context, queue <-chan *attempt) {
	for {
		var calls []*kv.PipelineCall
		select {
		case first := <-queue:
			calls = s.add(calls, first)
		case <-ctx.Done():
			return
		}
		// One response wakes many callers. Yielding lets their next calls join this message.
		runtime.Gosched()
		for hasMore := true; hasMore && len(calls) < callsPerMessage; {
			select {
			case next := <-queue:
				calls = s.add(calls, next)
			default:
				hasMore = false
			}
		}
		if len(calls) > 0 && s.Send(&kv.PipelineRequest{Calls: calls}) != nil {
			return // Recv reports the stream's status.
		}
	}
}

// add gives a call an ID and appends it, unless its caller has stopped waiting.
func (s *stream) add(calls []*kv.PipelineCall, next *attempt) []*kv.PipelineCall {
	if next.ctx.Err() != nil {
		return calls
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.lastID++
	s.pending[s.lastID] = next
	return append(calls, &kv.PipelineCall{Id: s.lastID, Request: next.call.Request, TimeoutMs: next.call.TimeoutMs})
}

// receive returns nil if the stream ends with OK.
func (s *stream) receive() error {
	for {
		response, err := s.Recv()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		s.mutex.Lock()
		for _, answer := range response.Answers {
			s.pending[answer.Id].done <- outcome{answer: answer}
			delete(s.pending, answer.Id)
		}
		s.mutex.Unlock()
	}
}
