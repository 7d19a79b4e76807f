// Package cluster connects the examples to Quorate.
package cluster

import (
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	_ "google.golang.org/grpc/health" // Enables the service config's health checks.
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"
)

const serviceConfigPath = "../../deploy/grpc/service-config.json"

// Connect balances over a fixed list. If one DNS name covers all nodes, use dns:///NAME:PORT.
func Connect(addresses []string) (*grpc.ClientConn, error) {
	config, err := os.ReadFile(serviceConfigPath)
	if err != nil {
		return nil, err
	}
	var state resolver.State
	for _, address := range addresses {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: address, ServerName: address})
	}
	nodes := manual.NewBuilderWithScheme("quorate")
	nodes.InitialState(state)
	reconnect := backoff.DefaultConfig
	reconnect.MaxDelay = 2 * time.Second
	return grpc.NewClient("quorate:///cluster",
		grpc.WithResolvers(nodes),
		grpc.WithDefaultServiceConfig(string(config)),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: reconnect, MinConnectTimeout: 5 * time.Second}),
		// Without keepalive, a watch on a frozen or unplugged node waits forever.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
}

// IsTransient reports whether a later call may succeed. A failed write may have been applied.
func IsTransient(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded || code == codes.ResourceExhausted
}
