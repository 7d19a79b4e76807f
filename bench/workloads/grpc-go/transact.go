package main

import (
	"context"
	"fmt"
	"math/rand/v2"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
)

// transact writes FanOut keys all or nothing. It overwrites consecutive keys of the job if they are
// present. If the job has no keys of its own, it creates new keys if they are absent.
func (j *job) transact(ctx context.Context, conn *grpc.ClientConn, keyNumber int) error {
	method, appliedField, appendStep := keyValue+"Transact", protowire.Number(1), j.appendStep
	if j.Store == "etcd" {
		method, appliedField, appendStep = etcdTxn, 2, j.appendEtcdStep
	}
	var request, response []byte
	for step := range j.FanOut {
		if j.OwnKeys > 0 {
			request = appendStep(request, j.key((keyNumber+step)%j.OwnKeys), true)
		} else {
			request = appendStep(request, fmt.Sprintf("transact/%016x", rand.Uint64()), false)
		}
	}
	err := conn.Invoke(ctx, method, request, &response)
	return check(err, numberField(response, appliedField) != 0)
}

func (j *job) appendStep(request []byte, key string, isPresent bool) []byte {
	conditionField := protowire.Number(4)
	if isPresent {
		conditionField = 5
	}
	step := appendNumber(appendField(nil, 2, key), conditionField, 1)
	return appendField(request, 1, string(appendField(step, 7, string(appendField(nil, 4, j.Value)))))
}

// appendEtcdStep compares the key's version with 0, which is the version of an absent key.
func (j *job) appendEtcdStep(request []byte, key string, isPresent bool) []byte {
	const resultGreater = 1
	compare := appendNumber(appendField(nil, 3, key), 4, 0)
	if isPresent {
		compare = appendNumber(compare, 1, resultGreater)
	}
	_, put := j.putRequest(key, j.Value)
	return appendField(appendField(request, 1, string(compare)), 2, string(appendField(nil, 2, string(put))))
}
