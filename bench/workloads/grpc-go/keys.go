package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
)

// A store reads and writes the job's value, at the default consistency level.
type store interface {
	holds(ctx context.Context, key string) (bool, error)
	put(ctx context.Context, key string) error
}

type unaryStore struct {
	*job
	conn *grpc.ClientConn
}

func (j *job) key(keyNumber int) string {
	if j.Operation == "list" {
		return fmt.Sprint(j.listPrefix(keyNumber), keyNumber)
	}
	return fmt.Sprintf("%s%06d", j.Prefix, keyNumber)
}

// fill writes a key before the measurement.
func (j *job) fill(ctx context.Context, conn *grpc.ClientConn, keyNumber int) error {
	if j.Operation == "touch" {
		return j.putWithTTL(ctx, conn, j.key(keyNumber), leaseOf(keyNumber))
	}
	return unaryStore{j, conn}.put(ctx, j.key(keyNumber))
}

// mix makes a get, a put or both.
func (j *job) mix(ctx context.Context, target store, keyNumber int) error {
	key, isRead := j.key(keyNumber), rand.Float64() < j.ReadShare
	if isRead || j.ReadBeforeWrite {
		isExpected, err := target.holds(ctx, key)
		if err = check(err, isExpected); err != nil || isRead {
			return err
		}
	}
	return target.put(ctx, key)
}

func (j *job) unaryMix(ctx context.Context, conn *grpc.ClientConn, keyNumber int) error {
	return j.mix(ctx, unaryStore{j, conn}, keyNumber)
}

func (s unaryStore) holds(ctx context.Context, key string) (bool, error) {
	var response []byte
	if s.Store == "etcd" {
		err := s.conn.Invoke(ctx, etcdRange, appendField(nil, 1, key), &response)
		return string(field(field(response, 2), 5)) == s.Value, err
	}
	err := s.conn.Invoke(ctx, keyValue+"Get", appendField(nil, 2, key), &response)
	if s.IsJSON {
		// Values are stored with sorted keys, and Quorate preserves their order.
		return bytes.Equal(field(response, 4), s.json), err
	}
	return string(field(response, 2)) == s.Value, err
}

func (s unaryStore) put(ctx context.Context, key string) error {
	method, request := s.putRequest(key, s.Value)
	return s.conn.Invoke(ctx, method, request, new([]byte))
}

func (j *job) putRequest(key, value string) (method string, request []byte) {
	switch {
	case j.Store == "etcd":
		return "/etcdserverpb.KV/Put", appendField(appendField(nil, 1, key), 2, value)
	case j.IsJSON:
		return keyValue + "Put", appendField(appendField(nil, 2, key), 6, string(j.json))
	}
	return keyValue + "Put", appendField(appendField(nil, 2, key), 4, value)
}

func encodeJSON(text string) []byte {
	var value structpb.Value
	must(protojson.Unmarshal([]byte(text), &value))
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(&value)
	must(err)
	return encoded
}
