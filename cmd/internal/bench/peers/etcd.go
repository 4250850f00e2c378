package main

import (
	"context"
	"fmt"
	"strings"

	"go.etcd.io/etcd/client/v3"

	"github.com/ashlar/ashlar/cmd/internal/bench"
)

// measureEtcd measures commit (a put of a new key) and lookup (a linearizable read).
func (m *measurement) measureEtcd(ctx context.Context) error {
	c, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(m.etcd, ","), Context: ctx})
	if err != nil {
		return err
	}
	defer c.Close()
	workers, err := parseNumbers(m.small)
	if err != nil {
		return err
	}
	content := &bench.Content{Seed: m.seed, Size: bench.SmallSize}
	content.Prepare()
	value := make([]byte, bench.SmallSize)
	content.Fill(value, 0, 0)
	readName := func(n int) string { return fmt.Sprintf("%d/small/%d", m.seed, n%bench.WorkingSet) }
	for n := range bench.WorkingSet {
		if _, err := c.Put(ctx, readName(n), string(value)); err != nil {
			return err
		}
	}
	for _, concurrency := range workers {
		err := m.drive(ctx, bench.Work{Name: bench.OpCommit, Concurrency: concurrency, Do: func(ctx context.Context, worker, n int) error {
			_, err := c.Put(ctx, fmt.Sprintf("%d/commit-%d/%d/%d", m.seed, concurrency, worker, n), string(value))
			return err
		}})
		if err != nil {
			return err
		}
		err = m.drive(ctx, bench.Work{Name: bench.OpLookup, Concurrency: concurrency, Do: func(ctx context.Context, worker, n int) error {
			response, err := c.Get(ctx, readName(worker*7+n))
			if err == nil && len(response.Kvs) != 1 {
				err = fmt.Errorf("%d values for one key", len(response.Kvs))
			}
			return err
		}})
		if err != nil {
			return err
		}
	}
	return nil
}
