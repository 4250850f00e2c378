package faults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/api/admin"
)

// victim chooses the servers that a fault affects.
type victim func(ctx context.Context) ([]*cluster.Member, error)

func chooseLeader(c *cluster.Cluster) victim {
	return func(ctx context.Context) ([]*cluster.Member, error) {
		m, err := c.Leader(ctx)
		return []*cluster.Member{m}, err
	}
}

func chooseFollower(c *cluster.Cluster, r *rand.Rand) victim {
	return func(ctx context.Context) ([]*cluster.Member, error) {
		lead, err := c.Leader(ctx)
		if err != nil {
			return nil, err
		}
		for _, i := range r.Perm(len(c.Meta)) {
			if c.Meta[i] != lead {
				return c.Meta[i : i+1], nil
			}
		}
		return nil, fmt.Errorf("the leader %s has no follower", lead.Name)
	}
}

func chooseBlockserver(c *cluster.Cluster, r *rand.Rand) victim {
	return func(context.Context) ([]*cluster.Member, error) {
		return []*cluster.Member{c.Block[r.IntN(len(c.Block))]}, nil
	}
}

func chooseMetaservers(c *cluster.Cluster) victim {
	return func(context.Context) ([]*cluster.Member, error) { return c.Meta, nil }
}

// processFaults returns the faults of section A of docs/internals/testing.md: servers
// that are killed, frozen, or cannot open files.
func processFaults(c *cluster.Cluster, r *rand.Rand) []Fault {
	return []Fault{
		killMembers(c, "kill-leader", chooseLeader(c)),
		killMembers(c, "kill-follower", chooseFollower(c, r)),
		killMembers(c, "kill-all-metaservers", chooseMetaservers(c)),
		killMembers(c, "kill-blockserver", chooseBlockserver(c, r)),
		freezeMembers(c, "freeze-leader", chooseLeader(c)),
		freezeMembers(c, "freeze-follower", chooseFollower(c, r)),
		freezeMembers(c, "freeze-blockserver", chooseBlockserver(c, r)),
		exhaustFiles(c, "exhaust-files-of-leader", chooseLeader(c)),
		exhaustFiles(c, "exhaust-files-of-follower", chooseFollower(c, r)),
		exhaustFiles(c, "exhaust-files-of-blockserver", chooseBlockserver(c, r)),
	}
}

// gatewayFaults returns the faults of S3 gateways, if the cluster has some.
func gatewayFaults(c *cluster.Cluster, r *rand.Rand) []Fault {
	if len(c.Gateways) == 0 {
		return nil
	}
	choose := func(context.Context) ([]*cluster.Member, error) {
		return []*cluster.Member{c.Gateways[r.IntN(len(c.Gateways))]}, nil
	}
	return []Fault{killMembers(c, "kill-gateway", choose), freezeMembers(c, "freeze-gateway", choose)}
}

// exhaustFiles prevents the victims from opening file descriptors; they keep those that
// are open. A metaserver may end because of this, and healing then starts it again. A
// blockserver may fail to sync a folder. Its disk then acknowledges nothing until the
// server is restarted, so healing restarts it.
func exhaustFiles(c *cluster.Cluster, name string, choose victim) Fault {
	return &fault{name: name, cluster: c, inject: func(ctx context.Context, f *fault) error {
		victims, err := choose(ctx)
		if err != nil {
			return err
		}
		for _, m := range victims {
			pid := m.Pid()
			if pid == 0 { // Prlimit would change this process
				return fmt.Errorf("%s does not run", m.Name)
			}
			restore, err := forbidNewFiles(pid)
			if err != nil {
				return fmt.Errorf("%s: %w", m.Name, err)
			}
			f.addUndo(func(context.Context) error {
				if m.Pid() == pid {
					if err := restore(); err != nil {
						return fmt.Errorf("%s: %w", m.Name, err)
					}
				}
				if slices.Contains(c.Block, m) {
					return m.Restart()
				}
				return revive(ctx, c, m)
			})
		}
		return nil
	}}
}

// revive waits until a metaserver serves requests. If the metaserver ends meanwhile,
// revive starts it again: after a fatal error a metaserver still runs for a moment.
func revive(ctx context.Context, c *cluster.Cluster, m *cluster.Member) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.StartTimeout)
	defer cancel()
	for {
		if err := m.StartIfStopped(); err != nil {
			return err
		}
		err := checkReady(ctx, c, m)
		if err == nil {
			return nil
		}
		if !sleep.For(ctx, 20*time.Millisecond) {
			return fmt.Errorf("%s does not serve again: %w", m.Name, err)
		}
	}
}

// checkReady returns nil if the metaserver serves requests.
func checkReady(ctx context.Context, c *cluster.Cluster, m *cluster.Member) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.Admin+admin.PathReady, http.NoBody)
	if err != nil {
		return err
	}
	resp, err := c.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("it answers %s", resp.Status)
	}
	return nil
}

// killMembers kills the victims with SIGKILL. Healing starts them again.
func killMembers(c *cluster.Cluster, name string, choose victim) Fault {
	return &fault{name: name, cluster: c, inject: func(ctx context.Context, f *fault) error {
		victims, err := choose(ctx)
		if err != nil {
			return err
		}
		for _, m := range victims {
			f.addUndo(func(context.Context) error { return m.StartIfStopped() })
			m.Kill()
		}
		return nil
	}}
}

// freezeMembers stops the victims with SIGSTOP. Healing lets them continue.
func freezeMembers(c *cluster.Cluster, name string, choose victim) Fault {
	return &fault{name: name, cluster: c, inject: func(ctx context.Context, f *fault) error {
		victims, err := choose(ctx)
		if err != nil {
			return err
		}
		for _, m := range victims {
			f.addUndo(func(context.Context) error {
				m.Thaw()
				return nil
			})
			m.Freeze()
		}
		return nil
	}}
}
