// For each number on standard input, takes a lock and works for that many seconds.
//
// Usage: go generate && go run ./lock HOST:PORT...
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"quorate-example/cluster"
	kv "quorate-example/gen/quorate/v1"
)

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: go run ./lock HOST:PORT...")
	}
	connection, err := cluster.Connect(os.Args[1:])
	if err != nil {
		log.Fatal(err)
	}
	locks, pid := kv.NewLockServiceClient(connection), os.Getpid()
	for {
		var seconds float64
		if _, err := fmt.Scan(&seconds); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		fmt.Println(pid, "waiting")
		err := WithLock(context.Background(), locks, "example", 5*time.Second,
			func(ctx context.Context, token string) error {
				fmt.Println(pid, "working", token)
				defer fmt.Println(pid, "stopped")
				// Real work would pass ctx to its calls, and send the token with its writes.
				sleep(ctx, time.Duration(seconds*float64(time.Second)))
				return ctx.Err()
			})
		switch {
		case err == nil:
			fmt.Println(pid, "done")
		case errors.Is(err, ErrLockLost):
			fmt.Println(pid, "lost")
		default:
			log.Fatal(err)
		}
	}
}
