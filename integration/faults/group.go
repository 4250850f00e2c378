package faults

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
)

// manyEntries is a number of log entries that is larger than what a metaserver keeps with
// TrailingLogs.
const manyEntries = 64

// TrailingLogs is a flag for MetaFlags. With it, a follower that is away soon has to
// install a snapshot, as long as the metadata is below 4 MiB.
const TrailingLogs = "--trailing-logs=16"

// groupFaults returns the faults of section C of docs/internals/testing.md that operators
// cause: changes to the group of metaservers while it is in use.
func groupFaults(c *cluster.Cluster, r *rand.Rand) []Fault {
	all := []Fault{
		&fault{name: "transfer-leadership", cluster: c, inject: func(ctx context.Context, _ *fault) error {
			return transferLeadership(ctx, c)
		}},
		&fault{name: "restart-one-by-one", cluster: c, inject: func(ctx context.Context, f *fault) error {
			return restartAll(ctx, c, f)
		}},
		replaceFollower(c, r),
	}
	if slices.ContainsFunc(c.MetaFlags(), func(flag string) bool { return strings.HasPrefix(flag, "--trailing-logs") }) {
		all = append(all, installSnapshot(c, r))
	}
	return all
}

// transferLeadership makes the leader hand over its role. If there is no leader at the
// moment, it tries again.
func transferLeadership(ctx context.Context, c *cluster.Cluster) error {
	lead, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	a := admin.NewTLSClient(protocol.ID{}, c.Trust())
	defer a.Close()
	err = a.Transfer(ctx, lead.Admin)
	switch protocol.KindOf(err) {
	case protocol.NotLeader, protocol.UnknownOutcome, protocol.Unavailable:
		// Another metaserver is the leader already, or may be.
		return nil
	}
	return err
}

// restartAll restarts all servers one by one, as during an upgrade.
func restartAll(ctx context.Context, c *cluster.Cluster, f *fault) error {
	for _, m := range c.Members() {
		f.addUndo(func(context.Context) error { return m.StartIfStopped() })
		if err := m.Stop(); err != nil {
			return fmt.Errorf("%s did not end well: %w", m.Name, err)
		}
		if err := m.Start(); err != nil {
			return err
		}
		if err := c.WaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// replaceFollower removes a follower from the group. Healing lets it join with an empty
// folder, as a new member.
func replaceFollower(c *cluster.Cluster, r *rand.Rand) Fault {
	return &fault{name: "replace-follower", cluster: c, inject: func(ctx context.Context, f *fault) error {
		lead, err := c.Leader(ctx)
		if err != nil {
			return err
		}
		victims, err := chooseFollower(c, r)(ctx)
		if err != nil {
			return err
		}
		m := victims[0]
		a := admin.NewTLSClient(protocol.ID{}, c.Trust())
		defer a.Close()
		hello, err := a.Hello(ctx, m.Admin)
		if err != nil {
			return err
		}
		f.addUndo(func(context.Context) error { return m.Replace(lead.Admin) })
		return a.RemoveMember(ctx, lead.Admin, hello.Server)
	}}
}

// installSnapshot stops a follower until the leader has deleted log entries that the
// follower needs. Healing starts the follower, which then has to install a snapshot.
func installSnapshot(c *cluster.Cluster, r *rand.Rand) Fault {
	return &fault{name: "install-snapshot", cluster: c, inject: func(ctx context.Context, f *fault) error {
		victims, err := chooseFollower(c, r)(ctx)
		if err != nil {
			return err
		}
		m := victims[0]
		f.addUndo(func(context.Context) error { return m.StartIfStopped() })
		m.Kill()
		sdk, err := c.Client(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = sdk.Close() }()
		for i := range manyEntries {
			if _, err := sdk.Put(ctx, "faults", fmt.Sprint(i), bytes.NewReader(nil)); err != nil {
				return err
			}
		}
		lead, err := c.Leader(ctx)
		if err != nil {
			return err
		}
		a := admin.NewTLSClient(protocol.ID{}, c.Trust())
		defer a.Close()
		return a.Snapshot(ctx, lead.Admin)
	}}
}
