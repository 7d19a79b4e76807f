// Package cluster connects the examples to Quorate.
//
// For a secured cluster, set these environment variables:
//
//	QUORATE_CERTIFICATE      the path of authority.crt, or of a user's .pem file
//	QUORATE_SECRET           the API token, unless the user has a certificate
//	QUORATE_TLS_SERVER_NAME  the name to verify in place of each node's host
package cluster

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	_ "google.golang.org/grpc/health" // Enables the service config's health checks.
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"
)

const (
	serviceConfigPath = "../../deploy/grpc/service-config.json"
	connectTimeout    = 5 * time.Second
	logInterval       = 5 * time.Second
)

// Connect creates a channel and waits for a node to respond. Without that check, gRPC would report
// a wrong address or TLS setting as Unavailable, which callers retry.
func Connect(addresses []string) (*grpc.ClientConn, error) {
	channel, err := NewChannel(addresses)
	if err != nil {
		return nil, err
	}
	health := grpc_health_v1.NewHealthClient(channel)
	for deadline := time.Now().Add(connectTimeout); time.Now().Before(deadline); time.Sleep(200 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), connectTimeout)
		_, err = health.Check(ctx, &grpc_health_v1.HealthCheckRequest{})
		cancel()
		if err == nil {
			return channel, nil
		}
	}
	channel.Close()
	return nil, fmt.Errorf("no node responds; check the addresses and TLS settings: %w", err)
}

// NewChannel balances over a fixed list. If one DNS name covers all nodes, use dns:///NAME:PORT.
func NewChannel(addresses []string) (*grpc.ClientConn, error) {
	security, err := securityOptions()
	if err != nil {
		return nil, err
	}
	config, err := os.ReadFile(serviceConfigPath)
	if err != nil {
		return nil, err
	}
	var state resolver.State
	for _, address := range addresses {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: address, ServerName: cmp.Or(serverName, address)})
	}
	nodes := manual.NewBuilderWithScheme("quorate")
	nodes.InitialState(state)
	reconnect := backoff.DefaultConfig
	reconnect.MaxDelay = 2 * time.Second
	return grpc.NewClient("quorate:///cluster", append(security,
		grpc.WithResolvers(nodes),
		grpc.WithDefaultServiceConfig(string(config)),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: reconnect, MinConnectTimeout: 5 * time.Second}),
		// Without keepalive, a watch on a frozen or unplugged node waits forever.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
	)...)
}

// IsTransient reports whether a later call may succeed. A failed write may have been applied.
func IsTransient(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded || code == codes.ResourceExhausted
}

var lastLogged atomic.Pointer[time.Time]

// LogRetry shows why calls keep failing, because an expired certificate looks like an outage.
func LogRetry(err error) {
	last := lastLogged.Load()
	if (last == nil || time.Since(*last) >= logInterval) && lastLogged.CompareAndSwap(last, new(time.Now())) {
		log.Print("a call failed and is retried: ", err)
	}
}
