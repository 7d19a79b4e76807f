package main

import (
	"context"
	"strings"
	"time"

	"google.golang.org/grpc"

	"quorate-example/batch"
	kv "quorate-example/gen/quorate/v1"
)

// Streams stay open between jobs, as connections do.
var pipelines = map[string]*batch.Client{}

// pipelineStore calls Quorate through the Pipeline client of examples/go.
type pipelineStore struct {
	*batch.Client
	value string
}

func (j *job) pipelineStore() store {
	cluster := strings.Join(j.Addresses, ",")
	if pipelines[cluster] == nil {
		var nodes []*grpc.ClientConn
		for _, address := range j.Addresses {
			nodes = append(nodes, j.dial(address))
		}
		pipelines[cluster] = batch.New(context.Background(), nodes...)
	}
	return pipelineStore{pipelines[cluster], j.Value}
}

const operationTimeoutMs = uint32(operationTimeout / time.Millisecond)

func (s pipelineStore) holds(ctx context.Context, key string) (bool, error) {
	request := &kv.GetRequest{KeyForm: &kv.GetRequest_TextKey{TextKey: key}}
	answer, err := s.Do(ctx, &kv.PipelineCall{Request: &kv.PipelineCall_Get{Get: request}, TimeoutMs: operationTimeoutMs})
	return answer.GetGet().GetValue() == s.value, err
}

func (s pipelineStore) put(ctx context.Context, key string) error {
	request := &kv.PutRequest{KeyForm: &kv.PutRequest_TextKey{TextKey: key}, ValueForm: &kv.PutRequest_Value{Value: s.value}}
	_, err := s.Do(ctx, &kv.PipelineCall{Request: &kv.PipelineCall_Put{Put: request}, TimeoutMs: operationTimeoutMs})
	return err
}
