// Package cluster runs a real cluster for tests: one process per server, with all data
// and logs below one folder. A test can kill, stop, freeze and restart each server on its
// folder and ports. The servers run on loopback. If asked for, each has a network of its
// own (package machines) or is behind proxies (package proxy), so that the test can
// disturb the links.
//
// Invariants: this package signals only processes that it has started, by their ids.
// Every wait ends, either in the wanted state or in an error that names the server and
// shows the end of its log.
package cluster

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/proxy"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Config describes a cluster.
type Config struct {
	// Binary is the path of the ashlar command; see Build. Released says that the binary is an earlier release, which
	// may lack the flags that turn off automatic backups and speed up startup.
	Binary   string
	Released bool
	// Dir holds all data and logs.
	Dir string
	// Metaservers and Blockservers are the numbers of servers; 0 means 3.
	Metaservers, Blockservers int
	// Machines gives every server a network of its own. Start fails if the system cannot
	// do that; see machines.Missing.
	Machines bool
	// Proxied puts a proxy in front of every port, at the advertised address.
	Proxied bool
	// Disks gives servers, by names such as "block-1", a file system of their own of this
	// many bytes. The system must support it, as for Machines.
	Disks map[string]int64
	// Secrets is a folder for a root key and an operator's login. With it, the servers that Start starts encrypt their
	// folders, and use TLS.
	Secrets string
	// Mixed leaves the folders of every second server unencrypted, although Secrets is set.
	Mixed bool
	// MetaFlags and BlockFlags are further flags for the servers of each role.
	MetaFlags, BlockFlags []string
	// StartTimeout replaces the constant of that name, for a cluster whose restore takes long.
	StartTimeout time.Duration
}

// Cluster is a set of server processes.
type Cluster struct {
	// Meta and Block are the metaservers and blockservers.
	Meta, Block []*Member
	// Gateways are the S3 gateways that AddGateway has started.
	Gateways []*Member
	// Network connects the servers' machines; nil on loopback.
	Network *machines.Network

	binary  string
	cfg     Config
	disks   []*machines.Disk
	proxies []*proxy.Proxy
	// trust has the operator's login; nil without TLS.
	trust *trust.Source
}

const (
	// StartTimeout bounds the wait for a cluster or a server that starts.
	StartTimeout = 2 * time.Minute
	pollInterval = 20 * time.Millisecond
)

// Build compiles the command into dir and returns its path. race adds the race detector. Without it, a prebuilt binary
// is taken if the environment names one.
//
// In the quick tier, test packages share one binary through Go's build cache, which keeps what `go run` has linked but
// not what `go build` has. That binary has no symbols, which the higher tiers need for machines.FindClock.
func Build(dir string, race bool) (string, error) {
	const command = "github.com/ashlar/ashlar/cmd/ashlar"
	if binary := os.Getenv(built); binary != "" && !race {
		return binary, nil
	}
	out := filepath.Join(dir, "ashlar")
	args := []string{"run", "-exec", "cp", command, out}
	switch {
	case race:
		args = []string{"build", "-race", "-o", out, command}
	case tier.Includes(tier.Full):
		args = []string{"build", "-o", out, command}
	}
	build := exec.Command("go", args...)
	if race {
		build.Env = append(build.Environ(), "CGO_ENABLED=1")
	}
	text, err := build.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("go %s: %w: %s", args[0], err, text)
	}
	return out, nil
}

// Start starts all servers and waits until the cluster accepts writes.
func Start(ctx context.Context, cfg Config) (*Cluster, error) {
	c, err := planCluster(cfg)
	if err != nil {
		return nil, err
	}
	if cfg.Secrets != "" {
		if err := c.foundEncrypted(ctx); err != nil {
			c.Stop()
			return nil, err
		}
	}
	for _, m := range c.Members() {
		if err := m.StartIfStopped(); err != nil {
			c.Stop()
			return nil, err
		}
	}
	err = c.WaitReady(ctx)
	if err == nil && cfg.Secrets != "" {
		err = c.makeRecoveryKey(ctx)
	}
	if err != nil {
		c.Stop()
		return nil, err
	}
	return c, nil
}

// Members returns all servers, metaservers first, without gateways.
func (c *Cluster) Members() []*Member {
	return append(append([]*Member(nil), c.Meta...), c.Block...)
}

// MetaFlags returns the flags that Config gave the metaservers.
func (c *Cluster) MetaFlags() []string { return c.cfg.MetaFlags }

// Endpoints returns the metaservers' client addresses.
func (c *Cluster) Endpoints() []string {
	var out []string
	for _, m := range c.Meta {
		out = append(out, m.Address)
	}
	return out
}

// Client opens an SDK client for all metaservers.
func (c *Cluster) Client(ctx context.Context) (*client.Client, error) {
	return client.Open(ctx, client.Config{Endpoints: c.Endpoints(), TLS: c.login()})
}

// Command prepares an ashlar command for this cluster.
func (c *Cluster) Command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.binary, args...)
	cmd.Env = append(Environment(filepath.Join(c.cfg.Dir, "commands.config")), "ASHLAR_ENDPOINTS="+strings.Join(c.Endpoints(), ","))
	if c.cfg.Secrets != "" {
		cmd.Env = append(cmd.Env, "ASHLAR_TLS_CERT="+c.loginFile(), "ASHLAR_TLS_KEY="+c.loginFile(), "ASHLAR_TLS_CA="+c.loginFile())
	}
	return cmd
}

// WaitReady waits until every server runs and the leader reaches all blockservers.
func (c *Cluster) WaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(c.cfg.StartTimeout, StartTimeout))
	defer cancel()
	var last error
	for ctx.Err() == nil {
		if last = c.checkReady(ctx); last == nil {
			return nil
		}
		sleep.For(ctx, pollInterval)
	}
	if last == nil {
		last = context.Cause(ctx)
	}
	return fmt.Errorf("the cluster did not become ready: %w; %s", last, c.logTails())
}

func (c *Cluster) checkReady(ctx context.Context) error {
	for _, m := range c.Members() {
		if !m.Running() {
			return fmt.Errorf("%s is not running", m.Name)
		}
	}
	status, err := c.readStatus(ctx)
	if err != nil {
		return err
	}
	voters, reachable := 0, 0
	for _, m := range status.GetMembers() {
		if m.GetVoter() {
			voters++
		}
	}
	for _, n := range status.GetNodes() {
		if n.GetReachable() {
			reachable++
		}
	}
	if voters < len(c.Meta) || reachable < len(c.Block) {
		return fmt.Errorf("%d of %d voters, %d of %d blockservers", voters, len(c.Meta), reachable, len(c.Block))
	}
	return nil
}

// readStatus returns the leader's status. Unlike the SDK, it also accepts an old release.
func (c *Cluster) readStatus(ctx context.Context) (status *pb.ClusterStatus, err error) {
	sdk, err := c.Client(ctx)
	if err == nil {
		defer func() { _ = sdk.Close() }()
		return sdk.Status(ctx)
	}
	if protocol.KindOf(err) != protocol.Unsupported {
		return nil, err
	}
	wire := rpc.NewClient(rpc.ClientConfig{Trust: c.trust, Servers: trust.Meta})
	defer wire.Close()
	status = &pb.ClusterStatus{}
	for _, address := range c.Endpoints() {
		if err = wire.Call(ctx, address, protocol.PathClusterStatus, &pb.ClusterStatusRequest{}, status); err == nil {
			break
		}
	}
	return status, err
}

// Leader returns the metaserver that leads, according to the cluster's status.
func (c *Cluster) Leader(ctx context.Context) (*Member, error) {
	sdk, err := c.Client(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = sdk.Close() }()
	status, err := sdk.Status(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range status.GetMembers() {
		for _, member := range c.Meta {
			if m.GetLeader() && m.GetClientAddress() == member.Address {
				return member, nil
			}
		}
	}
	return nil, fmt.Errorf("no leader among %d members", len(status.GetMembers()))
}

// Stop ends all servers, by SIGTERM and if needed by SIGKILL, and removes their proxies,
// disks and networks.
func (c *Cluster) Stop() {
	all := append(c.Members(), c.Gateways...)
	for _, m := range all {
		m.terminate()
	}
	for _, m := range all {
		m.waitForEnd()
	}
	c.removeParts()
}

func (c *Cluster) logTails() string {
	var b strings.Builder
	for _, m := range append(c.Members(), c.Gateways...) {
		fmt.Fprintf(&b, "\n--- %s, %s ---\n%s", m.Name, m.describeProcess(), m.LogTail())
	}
	return b.String()
}

// Restore starts a cluster whose processes have ended, with metadata from a backup. The
// first metaserver restores it into a new folder, and the others join with new folders.
// Blockservers keep their data. generation must be above every generation that this
// cluster has had.
func (c *Cluster) Restore(ctx context.Context, backup string, generation int) error {
	first := c.Meta[0]
	first.useNewFolder(append(c.RecoveryFlags(), "--restore-from", backup, "--restore-generation", strconv.Itoa(generation))...)
	if err := first.Start(); err != nil {
		return err
	}
	if c.cfg.Secrets != "" { // a restore ends all join tokens
		if err := c.makeToken(ctx, "meta", c.Meta); err != nil {
			return err
		}
	}
	for _, m := range c.Meta[1:] {
		m.useNewFolder(m.joinFlags(first.Admin)...)
	}
	for _, m := range c.Members()[1:] {
		if err := m.Start(); err != nil {
			return err
		}
	}
	return c.WaitReady(ctx)
}
