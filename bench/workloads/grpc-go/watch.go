package main

import (
	"context"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
)

// A watchGroup consists of the watchers of one caller's prefix.
type watchGroup struct {
	job    *job
	prefix string
	events chan watchEvent
	puts   int
}

type watchEvent struct {
	watcher int
	value   string
}

// Watches stay open between jobs, so opening them is not measured.
var watchGroups = map[string]*watchGroup{}

// watchers spreads FanOut watches over the connections, and returns once all are established.
func (j *job) watchers(conns []*grpc.ClientConn, caller int) *watchGroup {
	prefix := fmt.Sprintf("%s%d/", j.Prefix, caller)
	id := j.Addresses[0] + prefix
	if watchGroups[id] == nil {
		watchGroups[id] = &watchGroup{job: j, prefix: prefix, events: make(chan watchEvent, j.FanOut)}
		for watcher := range j.FanOut {
			watchGroups[id].open(conns[watcher%len(conns)], watcher)
		}
	}
	return watchGroups[id]
}

func (g *watchGroup) open(conn *grpc.ClientConn, watcher int) {
	isEtcd := g.job.Store == "etcd"
	method, request, eventField := keyValue+"Watch", appendField(nil, 3, g.prefix), protowire.Number(1)
	if isEtcd {
		method, request, eventField = "/etcdserverpb.Watch/Watch", appendField(nil, 1, string(etcdPrefix(g.prefix))), 11
	}
	stream, err := openStream(context.Background(), conn, method, request, isEtcd)
	must(err)
	var response []byte
	must(stream.RecvMsg(&response))
	go func() {
		for stream.RecvMsg(&response) == nil {
			for event := range fields(response, eventField) {
				if isEtcd {
					event = field(event, 2)
				}
				g.events <- watchEvent{watcher, string(field(event, 5))}
			}
		}
	}()
}

// putAndAwait writes a unique value and waits until every watcher has received it, so that no store
// can batch or skip events. An event that is still missing at the deadline is a wrong result.
func (g *watchGroup) putAndAwait(ctx context.Context, conn *grpc.ClientConn, keyNumber int) error {
	g.puts++
	value := fmt.Sprintf("%0*d", len(g.job.Value), g.puts)
	method, request := g.job.putRequest(fmt.Sprint(g.prefix, keyNumber), value)
	if err := conn.Invoke(ctx, method, request, new([]byte)); err != nil {
		return err
	}
	for reached := map[int]bool{}; len(reached) < g.job.FanOut; {
		select {
		case event := <-g.events:
			if event.value == value {
				reached[event.watcher] = true
			}
		case <-ctx.Done():
			return errWrongValue
		}
	}
	return nil
}
