package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"

	"quorate-example/cluster"
	kv "quorate-example/gen/quorate/v1"
)

// A message may have about 4 MB, so use smaller batches for values over 40 kB.
const callsPerMessage = 100

// RunPipeline executes each call at most once, in any order, and sets its ID to its index.
// It resends calls that a node did not execute until ctx ends, and passes every other response
// to onAnswer, which must check GetError: calls fail independently.
// If RunPipeline returns an error, writes without a response may have been applied.
func RunPipeline(ctx context.Context, store kv.KeyValueServiceClient, calls []*kv.PipelineCall,
	onAnswer func(*kv.PipelineCall, *kv.PipelineAnswer)) error {
	for index, call := range calls {
		call.Id = uint32(index)
	}
	answered := make([]bool, len(calls))
	for pending := calls; ; time.Sleep(100 * time.Millisecond) {
		err := runStream(ctx, store, pending, func(answer *kv.PipelineAnswer) {
			if !isSafeToResend(answer) {
				answered[answer.Id] = true
				onAnswer(calls[answer.Id], answer)
			}
		})
		pending = slices.DeleteFunc(slices.Clone(pending), func(call *kv.PipelineCall) bool { return answered[call.Id] })
		if len(pending) == 0 {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%d calls have an unknown outcome: %w", len(pending), err)
		}
		// A node that shuts down ends the stream with OK, and has not executed the remaining calls.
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

// runStream returns nil if the stream ends with OK.
func runStream(ctx context.Context, store kv.KeyValueServiceClient, calls []*kv.PipelineCall,
	onAnswer func(*kv.PipelineAnswer)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := store.Pipeline(ctx)
	if err != nil {
		return err
	}
	// The node stops reading while its responses are unread, so sending first would deadlock.
	go func() {
		for batch := range slices.Chunk(calls, callsPerMessage) {
			if stream.Send(&kv.PipelineRequest{Calls: batch}) != nil {
				return // Recv reports the stream's status.
			}
		}
		_ = stream.CloseSend()
	}()
	for {
		response, err := stream.Recv()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		for _, answer := range response.Answers {
			onAnswer(answer)
		}
	}
}
