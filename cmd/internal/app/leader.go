package app

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// confirmTimeout leaves time to find the successor of a leader that hangs.
const confirmTimeout = maxElectionWait / 2

// WithLeader runs fn with a client of the admin ports and the leader's address.
func (a *App) WithLeader(ctx context.Context, fn func(ctx context.Context, c *admin.Client, addr string) error) error {
	return a.WithLeaderOf(ctx, "", fn)
}

// WithLeaderOf is WithLeader. It finds the leader through the admin address in named, or else through the cluster's status.
// It waits for an election, but runs fn only once, because fn may have written a part of its output when it fails.
func (a *App) WithLeaderOf(ctx context.Context, named string, fn func(ctx context.Context, c *admin.Client, addr string) error) error {
	source, err := a.Trust()
	if err != nil {
		return err
	}
	key, err := a.Key()
	if err != nil {
		return err
	}
	c := admin.NewTLSClient(protocol.ID{}, source)
	defer c.Close()
	c.UseKey(key)
	addr, err := a.awaitLeaderAdmin(ctx, c, named)
	if err != nil {
		return err
	}
	return fn(ctx, c, addr)
}

func (a *App) awaitLeaderAdmin(ctx context.Context, c *admin.Client, named string) (string, error) {
	asked, find := []string{named}, func(ctx context.Context) (string, error) { return askForLeader(ctx, c, named) }
	if named == "" {
		sdk, err := a.OpenClient(ctx)
		if err != nil {
			return "", err
		}
		defer sdk.Close()
		asked, find = a.Endpoints, func(ctx context.Context) (string, error) { return findLeaderInStatus(ctx, sdk) }
	}
	finding, cancel := context.WithTimeout(ctx, maxElectionWait)
	defer cancel()
	// The last attempt that the timeout has not cut short names the cause, such as a closed port.
	cause := NoLeaderWithin(maxElectionWait)
	addr, err := OutlastElection(finding, asked, func() (string, error) {
		addr, err := find(finding)
		if err == nil {
			err = confirmLeader(finding, c, addr)
		}
		if finding.Err() == nil {
			cause = err
		}
		return addr, err
	})
	if err != nil && finding.Err() != nil && ctx.Err() == nil {
		err = cause
	}
	return addr, err
}

// confirmLeader asks the metaserver itself, because the others name a failed leader until their election timeout.
func confirmLeader(ctx context.Context, c *admin.Client, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	h, err := c.Hello(ctx, addr)
	switch {
	case mayLackLeader(err):
		return err
	case err == nil && h.Leader != h.Server:
		return protocol.Errorf(protocol.NotLeader, "metaserver %s no longer leads", h.Server)
	}
	// The winner of an election names itself a moment before it serves linearizable reads. This is the cheapest of them.
	_, err = c.ListTokens(ctx, addr)
	if protocol.KindOf(err) == protocol.NotLeader {
		return err
	}
	return nil // The command's own request explains a refusal better.
}

func askForLeader(ctx context.Context, c *admin.Client, named string) (string, error) {
	h, err := c.Hello(ctx, named)
	switch protocol.KindOf(err) {
	case protocol.NotFound, protocol.MethodNotAllowed:
		return "", protocol.Errorf(protocol.InvalidArgument, "--admin: %s is not the admin address of a metaserver; `ashlar status` lists them", named)
	}
	if err == nil && h.LeaderAdmin == "" {
		err = protocol.Errorf(protocol.Unavailable,
			"metaserver %s knows no leader, so a quorum may be missing; start the metaservers that are down, then try again", h.Server)
	}
	return h.LeaderAdmin, err
}

func findLeaderInStatus(ctx context.Context, sdk *client.Client) (string, error) {
	status := &pb.ClusterStatus{}
	if err := sdk.Ask(ctx, protocol.PathClusterStatus, &pb.ClusterStatusRequest{}, status); err != nil {
		return "", err
	}
	for _, m := range status.GetMembers() {
		if m.GetLeader() && m.GetAdminAddress() != "" {
			return m.GetAdminAddress(), nil
		}
	}
	return "", protocol.Errorf(protocol.Unavailable, "the metaservers have no leader, so a quorum may be missing; start those that are down, then try again")
}

// NoLeaderWithin returns the error for a timeout while searching for the leader.
func NoLeaderWithin(d time.Duration) error {
	return protocol.Errorf(protocol.Unavailable, "no leading metaserver has responded within %s", text.Duration(d))
}
