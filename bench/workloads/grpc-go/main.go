// Load generator for `npm run bench:workloads`, based on grpc-go.
// It reads JSON jobs from stdin and writes one JSON result per line to stdout.
package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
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
	"google.golang.org/protobuf/encoding/protowire"
)

type job struct {
	Store           string
	Addresses       []string
	Certificate     string // If set, a PEM file with the key, certificate and CA certificate for mutual TLS.
	IsPipelined     bool   // Whether callers share Pipeline streams instead of making unary calls.
	Callers         int
	Seconds         float64 // Zero visits each entry of Sequence once.
	Sequence        []int   // Key numbers, repeated if the job outlasts them.
	Value           string
	ReadShare       float64
	ReadBeforeWrite bool
	Operation       string // "mix", "list", "lock", "create" or "increment".
	Routing         string // Where lock calls go: "own-node", "any-node" or "first-node".
	PageKeys        int    // The number of keys that a list reads.
}

type result struct {
	Answers        int            `json:"answers"`
	CallsPerSecond float64        `json:"callsPerSecond"`
	P50Ms          float64        `json:"p50Ms,omitempty"`
	P99Ms          float64        `json:"p99Ms,omitempty"`
	Errors         map[string]int `json:"errors"`
	Wrong          int            `json:"wrong"`
}

type api struct {
	put, get   string
	key, value protowire.Number
}

// Requests set only the key and value, so both stores use their default consistency.
var apis = map[string]api{
	"quorate": {"/quorate.v1.KeyValueService/Put", "/quorate.v1.KeyValueService/Get", 2, 4},
	"etcd":    {"/etcdserverpb.KV/Put", "/etcdserverpb.KV/Range", 1, 2},
}

const (
	connectionsPerNode = 2
	operationTimeout   = 10 * time.Second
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

func appendField(to []byte, number protowire.Number, text string) []byte {
	return protowire.AppendString(protowire.AppendTag(to, number, protowire.BytesType), text)
}

type store interface {
	// holds reads a key and reports whether it has this value.
	holds(ctx context.Context, key, value string) (bool, error)
	put(ctx context.Context, key, value string) error
}

type unaryStore struct {
	conn *grpc.ClientConn
	api  api
}

func (s *unaryStore) holds(ctx context.Context, key, value string) (bool, error) {
	var response []byte
	err := s.conn.Invoke(ctx, s.api.get, appendField(nil, s.api.key, key), &response)
	return bytes.Contains(response, []byte(value)), err
}

func (s *unaryStore) put(ctx context.Context, key, value string) error {
	return s.conn.Invoke(ctx, s.api.put, appendField(appendField(nil, s.api.key, key), s.api.value, value), new([]byte))
}

// stores returns one store per connection. Each operation picks one at random.
func (j *job) stores() (all []store) {
	if j.IsPipelined {
		return []store{j.pipelineStore()}
	}
	for _, conn := range j.connect() {
		all = append(all, &unaryStore{conn, apis[j.Store]})
	}
	return all
}

func (j *job) operate(target store, keyNumber int) error {
	ctx, cancel := context.WithTimeout(context.Background(), operationTimeout)
	defer cancel()
	key := fmt.Sprintf("bench:%06d", keyNumber)
	isRead := rand.Float64() < j.ReadShare
	if isRead || j.ReadBeforeWrite {
		if isExpected, err := target.holds(ctx, key, j.Value); err != nil {
			return err
		} else if !isExpected {
			return errWrongValue
		}
	}
	if isRead {
		return nil
	}
	return target.put(ctx, key, j.Value)
}

func (j *job) run() result {
	stores := j.stores()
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
	operations := make([]func(key int) error, j.Callers)
	for caller := range operations {
		switch j.Operation {
		case "lock":
			operations[caller] = j.locker(j.connect(), caller)
		case "list":
			conns := j.connect()
			operations[caller] = func(int) error { return j.list(conns[caller%len(conns)]) }
		case "create":
			conns := j.connect()
			operations[caller] = func(int) error { return j.create(conns[rand.N(len(conns))]) }
		case "increment":
			conns := j.connect()
			operations[caller] = func(key int) error { return j.increment(conns[rand.N(len(conns))], key) }
		default:
			operations[caller] = func(key int) error { return j.operate(stores[rand.N(len(stores))], key) }
		}
	}
	begin := time.Now()
	isDone := func(index int64) bool {
		if j.Seconds == 0 {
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
				err := operate(j.Sequence[int(index)%len(j.Sequence)])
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
