// Load generator for `npm run bench -- workloads`, based on grpc-go.
// It reads JSON jobs from stdin and writes one JSON result per line to stdout.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

type job struct {
	Store       string
	Addresses   []string
	Certificate string // If set, a PEM file with the key, certificate and CA certificate for mutual TLS.
	IsPipelined bool   // Whether callers share Pipeline streams instead of making unary calls.
	Callers     int
	IsFill      bool // Whether to write each key of Sequence once, instead of measuring.
	Seconds     float64
	Sequence    []int // Key numbers, repeated if the job outlasts them.
	Prefix      string
	// The remaining fields are those of Workload in ../workload.ts.
	Operation       string
	Value           string
	IsJSON          bool
	OwnKeys         int
	ReadShare       float64
	ReadBeforeWrite bool
	FanOut          int
	HasRequestID    bool
	Routing         string

	json []byte // Value as a google.protobuf.Value, if Quorate receives it as JSON.
}

type result struct {
	Answers        int            `json:"answers"`
	CallsPerSecond float64        `json:"callsPerSecond"`
	P50Ms          float64        `json:"p50Ms,omitempty"`
	P99Ms          float64        `json:"p99Ms,omitempty"`
	Errors         map[string]int `json:"errors"`
	Wrong          int            `json:"wrong"`
}

const (
	connectionsPerNode = 2
	operationTimeout   = 10 * time.Second
	keyValue           = "/quorate.v1.KeyValueService/"
	etcdRange          = "/etcdserverpb.KV/Range"
	etcdTxn            = "/etcdserverpb.KV/Txn"
	etcdLeaseGrant     = "/etcdserverpb.Lease/LeaseGrant"
)

var errWrongValue = errors.New("wrong value")

// Connections stay open between jobs, so handshakes are not measured.
var pool = map[string][]*grpc.ClientConn{}

// rawCodec passes encoded messages through, which avoids generated code for either store.
type rawCodec struct{}

func (rawCodec) Marshal(v any) ([]byte, error)   { return v.([]byte), nil }
func (rawCodec) Unmarshal(b []byte, v any) error { *v.(*[]byte) = b; return nil }
func (rawCodec) Name() string                    { return "proto" }

func (j *job) dial(address string, options ...grpc.DialOption) *grpc.ClientConn {
	security := insecure.NewCredentials()
	if j.Certificate != "" {
		pem, err := os.ReadFile(j.Certificate)
		must(err)
		identity, err := tls.X509KeyPair(pem, pem)
		must(err)
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(pem)
		security = credentials.NewTLS(&tls.Config{Certificates: []tls.Certificate{identity}, RootCAs: roots})
	}
	conn, err := grpc.NewClient(address, append(options, grpc.WithNoProxy(), grpc.WithTransportCredentials(security))...)
	must(err)
	return conn
}

func (j *job) connect() (all []*grpc.ClientConn) {
	for _, address := range j.Addresses {
		for len(pool[address]) < connectionsPerNode {
			pool[address] = append(pool[address], j.dial(address, grpc.WithDefaultCallOptions(grpc.ForceCodec(rawCodec{}))))
		}
		all = append(all, pool[address]...)
	}
	return all
}

// operation returns the calls that one caller repeats. Except for locks, each repetition uses a
// random connection.
func (j *job) operation(caller int) func(ctx context.Context, keyNumber int) error {
	if j.IsPipelined {
		pipeline := j.pipelineStore()
		return func(ctx context.Context, keyNumber int) error { return j.mix(ctx, pipeline, keyNumber) }
	}
	conns := j.connect()
	var call func(context.Context, *grpc.ClientConn, int) error
	switch {
	case j.IsFill:
		call = j.fill
	case j.Operation == "lock":
		return j.locker(conns, caller)
	case j.Operation == "watch":
		call = j.watchers(conns, caller).putAndAwait
	default:
		call = map[string]func(context.Context, *grpc.ClientConn, int) error{
			"mix": j.unaryMix, "list": j.list, "create": j.create, "increment": j.increment,
			"put-ttl": j.putNewWithTTL, "touch": j.touch, "transact": j.transact,
		}[j.Operation]
	}
	return func(ctx context.Context, keyNumber int) error { return call(ctx, conns[rand.N(len(conns))], keyNumber) }
}

func (j *job) run() result {
	if j.IsJSON && j.Store != "etcd" {
		j.json = encodeJSON(j.Value)
	}
	total := result{Errors: map[string]int{}}
	var latenciesMs []float64
	var mutex sync.Mutex
	record := func(latency time.Duration, err error) {
		mutex.Lock()
		defer mutex.Unlock()
		switch err {
		case nil:
			latenciesMs = append(latenciesMs, latency.Seconds()*1000)
		case errWrongValue:
			total.Wrong++
		default:
			total.Errors[status.Code(err).String()]++
		}
	}
	operations := make([]func(context.Context, int) error, j.Callers)
	for caller := range operations {
		operations[caller] = j.operation(caller)
	}
	begin := time.Now()
	isDone := func(index int64) bool {
		if j.IsFill {
			return int(index) >= len(j.Sequence)
		}
		return time.Since(begin).Seconds() >= j.Seconds
	}
	var next atomic.Int64
	var group sync.WaitGroup
	for _, operate := range operations {
		group.Go(func() {
			for index := next.Add(1) - 1; !isDone(index); index = next.Add(1) - 1 {
				start := time.Now()
				ctx, cancel := context.WithTimeout(context.Background(), operationTimeout)
				err := operate(ctx, j.Sequence[int(index)%len(j.Sequence)])
				cancel()
				record(time.Since(start), err)
			}
		})
	}
	group.Wait()
	total.Answers = len(latenciesMs)
	total.CallsPerSecond = float64(total.Answers) / time.Since(begin).Seconds()
	if total.Answers > 0 {
		slices.Sort(latenciesMs)
		total.P50Ms, total.P99Ms = latenciesMs[total.Answers/2], latenciesMs[total.Answers*99/100]
	}
	return total
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var next job
		err := input.Decode(&next)
		if err == io.EOF {
			return
		}
		must(err)
		must(output.Encode(next.run()))
	}
}
