// Increments a counter for each word on standard input, in batches over one Pipeline stream.
//
// Usage: go generate && go run ./pipeline HOST:PORT...
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc/status"

	"quorate-example/cluster"
	kv "quorate-example/gen/quorate/v1"
)

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: go run ./pipeline HOST:PORT...")
	}
	connection, err := cluster.Connect(os.Args[1:])
	if err != nil {
		log.Fatal(err)
	}
	input, err := io.ReadAll(os.Stdin)
	if err != nil {
		log.Fatal(err)
	}
	var calls []*kv.PipelineCall
	for word := range strings.FieldsSeq(string(input)) {
		request := &kv.IncrementRequest{KeyForm: &kv.IncrementRequest_TextKey{TextKey: "example/words/" + word}}
		calls = append(calls, &kv.PipelineCall{Request: &kv.PipelineCall_Increment{Increment: request}, TimeoutMs: 30_000})
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	failures := 0
	err = RunPipeline(ctx, kv.NewKeyValueServiceClient(connection), calls,
		func(call *kv.PipelineCall, answer *kv.PipelineAnswer) {
			key := call.GetIncrement().GetTextKey()
			if err := status.ErrorProto(answer.GetError()); err != nil {
				failures++
				fmt.Println(key, "failed:", err)
			} else {
				fmt.Println(key, answer.GetIncrement().GetValue())
			}
		})
	if err != nil {
		log.Fatal(err)
	}
	if failures > 0 {
		log.Fatalf("%d of %d calls failed", failures, len(calls))
	}
}
