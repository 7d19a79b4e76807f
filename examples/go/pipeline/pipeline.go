// Increments a counter for each word on standard input, each in its own goroutine.
// Package batch combines the calls into Pipeline messages.
//
// Usage: go generate && go run ./pipeline HOST:PORT...
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"quorate-example/batch"
	"quorate-example/cluster"
	kv "quorate-example/gen/quorate/v1"
)

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: go run ./pipeline HOST:PORT...")
	}
	// One node is enough to start, so the channels to single nodes do not wait for theirs.
	anyNode, err := cluster.Connect(os.Args[1:])
	if err != nil {
		log.Fatal(err)
	}
	anyNode.Close()
	var nodes []*grpc.ClientConn
	for _, address := range os.Args[1:] {
		node, err := cluster.NewChannel([]string{address})
		if err != nil {
			log.Fatal(err)
		}
		nodes = append(nodes, node)
	}
	input, err := io.ReadAll(os.Stdin)
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	client := batch.New(ctx, nodes...)
	words := strings.Fields(string(input))
	var failed, unknown atomic.Int64
	var callers sync.WaitGroup
	for _, word := range words {
		callers.Go(func() {
			key := "example/words/" + word
			request := &kv.IncrementRequest{KeyForm: &kv.IncrementRequest_TextKey{TextKey: key}}
			answer, err := client.Do(ctx, &kv.PipelineCall{Request: &kv.PipelineCall_Increment{Increment: request}, TimeoutMs: 30_000})
			switch {
			case err == nil:
				fmt.Println(key, answer.GetIncrement().GetValue())
			case errors.Is(err, batch.ErrUnknownOutcome):
				unknown.Add(1)
			default:
				failed.Add(1)
				fmt.Println(key, "failed:", err)
			}
		})
	}
	callers.Wait()
	if unknown.Load() > 0 {
		log.Fatalf("%d calls have an unknown outcome", unknown.Load())
	}
	if failed.Load() > 0 {
		log.Fatalf("%d of %d calls failed", failed.Load(), len(words))
	}
}
