// Appends each word on standard input to a shared job list, counts it, and watches the list.
//
// Usage: go generate && go run . HOST:PORT...
package main

//go:generate ../../node_modules/.bin/buf generate

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"quorate-example/cluster"
	kv "quorate-example/gen/quorate/v1"
)

const (
	jobsKey  = "example/jobs"
	countKey = "example/count"
)

// appendOnce appends with CAS. After a lost response, the next read shows whether the put was applied.
func appendOnce(ctx context.Context, store kv.KeyValueServiceClient, job string) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		done, err := tryAppend(ctx, store, job)
		if cluster.IsTransient(err) {
			fmt.Printf("retry %s: %v\n", job, err)
		} else if done || err != nil {
			return err
		}
		time.Sleep(rand.N(200 * time.Millisecond))
	}
	return fmt.Errorf("could not confirm that %s was appended: %w", job, ctx.Err())
}

func tryAppend(ctx context.Context, store kv.KeyValueServiceClient, job string) (bool, error) {
	current, err := store.Get(ctx, &kv.GetRequest{KeyForm: &kv.GetRequest_TextKey{TextKey: jobsKey}})
	if err != nil {
		return false, err
	}
	jobs := strings.Fields(current.GetValue())
	if slices.Contains(jobs, job) {
		return true, nil
	}
	request := &kv.PutRequest{
		KeyForm:   &kv.PutRequest_TextKey{TextKey: jobsKey},
		ValueForm: &kv.PutRequest_Value{Value: strings.Join(append(jobs, job), " ")},
		Condition: &kv.PutRequest_IfAbsent{IfAbsent: true},
	}
	if current.GetFound() {
		request.Condition = &kv.PutRequest_IfVersion{IfVersion: current.GetVersion()}
	}
	response, err := store.Put(ctx, request)
	return response.GetApplied(), err
}

// count increments at most once. A failed increment may have been applied, so it is not resent.
func count(ctx context.Context, store kv.KeyValueServiceClient) error {
	sum, err := store.Increment(ctx, &kv.IncrementRequest{KeyForm: &kv.IncrementRequest_TextKey{TextKey: countKey}})
	switch {
	case err == nil:
		fmt.Println("count", sum.GetValue())
	case cluster.IsTransient(err):
		fmt.Println("count unknown")
	default:
		return err
	}
	return nil
}

// watch prints the list when it changes, and resumes on another node when the stream ends.
func watch(ctx context.Context, store kv.KeyValueServiceClient) error {
	var position []byte
	for ctx.Err() == nil {
		stream, err := store.Watch(ctx, &kv.WatchRequest{
			Keys:           &kv.WatchRequest_TextKey{TextKey: jobsKey},
			Position:       position,
			IncludeCurrent: len(position) == 0,
		})
		for err == nil {
			var response *kv.WatchResponse
			if response, err = stream.Recv(); err != nil {
				break
			}
			if response.Restart {
				fmt.Println("watch restarted") // Discard any cached state: a full copy follows.
				position = nil
			}
			for _, change := range response.Changes {
				fmt.Println("jobs", change.GetValue())
			}
			if len(position) > 0 || response.IsCurrent {
				position = response.Position
			}
		}
		if cluster.IsTransient(err) {
			cluster.LogRetry(err)
		} else if err != io.EOF {
			return err
		}
		time.Sleep(rand.N(200 * time.Millisecond))
	}
	return ctx.Err()
}

func exitOn(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: go run . HOST:PORT...")
	}
	connection, err := cluster.Connect(os.Args[1:])
	exitOn(err)
	ctx, store := context.Background(), kv.NewKeyValueServiceClient(connection)
	go func() { exitOn(watch(ctx, store)) }()

	words := bufio.NewScanner(os.Stdin)
	words.Split(bufio.ScanWords)
	for words.Scan() {
		exitOn(appendOnce(ctx, store, words.Text()))
		exitOn(count(ctx, store))
	}
	exitOn(words.Err())
}
