// Package faults causes faults in a real cluster and repairs them. A fault is one way in
// which a machine, a network or a disk misbehaves. It affects the processes of package
// cluster.
//
// A fault chooses its victim when it is injected, with the random numbers that it was
// created with. So "the leader" is the leader at that moment. Inject only one fault at a
// time: two faults together can stop a majority of the metaservers, and then healing the
// first one cannot repair the cluster.
//
// Invariants, by name:
//
//   - Owned: a fault affects only processes, namespaces, file systems and proxies that
//     this test process has created.
//   - Healed: after Heal has returned nil, every server runs and reaches every other one,
//     and the cluster accepts writes.
package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
)

// Fault is one fault. All faults of one call of All share their random numbers, so their
// methods must not be called concurrently.
type Fault interface {
	// Name says what goes wrong and where, for example "freeze-leader".
	Name() string
	// Inject causes the fault. After an error the fault may be half in force; Heal repairs
	// the cluster in that case too.
	Inject(ctx context.Context) error
	// Heal ends the fault and waits until the cluster works again. It may be called
	// repeatedly. If no fault was injected, it only waits.
	Heal(ctx context.Context) error
}

// fault is a Fault made from functions. inject registers a function for each step that
// Heal has to undo. So Heal can also undo an injection that has failed half-way.
type fault struct {
	name    string
	cluster *cluster.Cluster
	inject  func(ctx context.Context, f *fault) error

	mu   sync.Mutex
	undo []func(ctx context.Context) error
}

// Name implements Fault.
func (f *fault) Name() string { return f.name }

// Inject implements Fault.
func (f *fault) Inject(ctx context.Context) error { return f.inject(ctx, f) }

// addUndo registers a step for Heal, which runs the steps in reverse order.
func (f *fault) addUndo(step func(ctx context.Context) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.undo = append(f.undo, step)
}

// Heal implements Fault. It keeps the steps that fail, and the next call tries them again.
func (f *fault) Heal(ctx context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	var left []func(ctx context.Context) error
	var errs []error
	for i := len(f.undo) - 1; i >= 0; i-- {
		if err := f.undo[i](ctx); err != nil {
			left = append([]func(ctx context.Context) error{f.undo[i]}, left...)
			errs = append(errs, err)
		}
	}
	f.undo = left
	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	return f.cluster.WaitReady(ctx)
}

// All returns the faults that can be caused in c. This depends on the configuration of c.
// With Machines, links can be cut. With Proxied, they can be delayed, and requests
// repeated. With Disks, disks can be filled. With a small value of the flag
// --trailing-logs, metaservers have to install snapshots. With gateways, these can be killed and frozen. r decides the random choices.
// Nobody else may use r while a fault is being injected.
func All(c *cluster.Cluster, r *rand.Rand) []Fault {
	return slices.Concat(processFaults(c, r), gatewayFaults(c, r), groupFaults(c, r), networkFaults(c, r), linkFaults(c), diskFaults(c, r), clockFaults(c, r))
}

// Missing returns which faults this system cannot cause, and why, one sentence for each
// kind.
func Missing() []string {
	var out []string
	if err := machines.Missing(); err != nil {
		out = append(out, fmt.Sprintf("no cut, lossy or slow links and no full disks: %v", err))
	}
	if err := CheckStrace(); err != nil {
		out = append(out, fmt.Sprintf("no failing and no stalling syncs: %v", err))
	}
	return out
}
