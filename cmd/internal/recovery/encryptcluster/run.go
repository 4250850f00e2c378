package encryptcluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// lookEvery is the interval between polls of the cluster.
	lookEvery = time.Second
	// maxFailures is how many conversion steps may fail in a row before the run gives up. Most failures are temporary,
	// for example during a leader change.
	maxFailures = 120
	// startingLooks is how many times the cluster is polled before the operator is asked for encrypted disks. A machine
	// starts serving before its new disks have joined, so they may still appear.
	startingLooks = 8
)

// Config describes one run of the conversion to encryption.
type Config struct {
	// Client has the rights of an operator.
	Client *client.Client
	// ListFolders asks a node for its data folders.
	ListFolders func(context.Context, *pb.BlockNode) ([]string, error)
	// Apply changes the layout, as admin.Client.Apply does.
	Apply func(ctx context.Context, plan *pb.LayoutPlanAnswer, reason string) (*pb.LayoutApplyAnswer, error)
	// Progress gets each new line about the work.
	Progress func(line string)
}

// Leftover is an unencrypted server that has left the cluster. Its disks have to be erased.
type Leftover struct {
	// Node is 0 for a metaserver.
	Node    uint32 `json:"node,omitempty"`
	Address string `json:"address"`
	Zone    string `json:"zone,omitempty"`
	// Folders lists the data folders to erase. It is empty if this run could not query the server.
	Folders []string `json:"folders,omitempty"`
}

// Run converts as much of the cluster as its encrypted folders allow. It returns the removed servers whose disks must
// be erased, even with an error. The error is nil only once the cluster requires encryption, and is PreconditionFailed
// if the operator has to act.
func Run(ctx context.Context, cfg Config) ([]Leftover, error) {
	r := &run{Config: cfg, admin: admin.New(cfg.Client), folders: map[uint32][]string{}, members: map[string]string{}}
	for failures := 0; ; {
		done, err := r.takeStep(ctx)
		if failures++; err == nil {
			failures = 0
		}
		if done || failures > maxFailures || err != nil && !mayPass(err) {
			return r.releaseLeftovers(), err
		}
		if err != nil && ctx.Err() == nil {
			r.say("retrying: " + protocol.AsError(err).Detail)
		}
		if !sleep.For(ctx, lookEvery) {
			return r.releaseLeftovers(), ctx.Err()
		}
	}
}

// RunAndBackUp is Run, followed by a backup of the metadata. Only then does it show the disks that may be erased.
func RunAndBackUp(ctx context.Context, a *app.App, cfg Config, show func(a *app.App, leftovers []Leftover, isRequired bool) error) error {
	leftovers, err := Run(ctx, cfg)
	if ctx.Err() != nil {
		a.Screen.Notef("drains that have begun continue; `ashlar cluster encrypt` goes on from there")
	}
	if ctx.Err() == nil && (err == nil || len(leftovers) > 0) {
		if failed := backup.AwaitAfterChange(ctx, cfg.Client, a.Screen.Notef); failed != nil {
			for _, l := range leftovers { // a later run cannot name all of them
				a.Screen.Notef("an unencrypted server has left; erase its disks after a backup has succeeded: %s %s",
					l.Address, text.SafeName(strings.Join(l.Folders, " ")))
			}
			return app.WithHint(errors.Join(failed, err), "erase no disk yet; run `ashlar cluster encrypt` again when a backup succeeds")
		}
	}
	if failed := show(a, leftovers, err == nil); err == nil {
		return failed
	}
	return err
}

func mayPass(err error) bool {
	return slices.Contains([]protocol.Kind{
		protocol.Unavailable, protocol.NotLeader, protocol.Busy, protocol.UnknownOutcome, protocol.Changed, protocol.PreconditionFailed,
	}, protocol.KindOf(err))
}

type run struct {
	Config
	admin *admin.Client
	view  view
	// folders has the data folders of the unencrypted nodes that have responded. members has the addresses of the
	// metaservers that this run has tried to remove, by id.
	folders map[uint32][]string
	members map[string]string
	said    string
	looks   int
}

func (r *run) say(line string) {
	if line != r.said {
		r.said = line
		r.Progress(line)
	}
}

// takeStep reads the cluster's state and performs one conversion action. If done is true, the run ends with err instead
// of retrying.
func (r *run) takeStep(ctx context.Context) (done bool, err error) {
	status, err := r.look(ctx)
	if err != nil {
		return false, err
	}
	if status.GetEncryptionRequired() {
		return true, nil
	}
	if err := checkCluster(status); err != nil {
		return true, err
	}
	r.looks++
	switch s := r.view.next(); {
	case s.needs != "" && r.looks < startingLooks:
		r.say("looking for encrypted disks that are still starting")
		return false, nil
	case s.needs != "":
		return !s.mayPass, protocol.Errorf(protocol.PreconditionFailed, "the cluster is not encrypted yet: %s. Then run this command again", s.needs)
	case s.waits != "":
		r.say(s.waits)
		return false, nil
	case len(s.changes) > 0:
		return r.changeLayout(ctx, s.changes)
	case s.removeNode != 0:
		r.say(fmt.Sprintf("removing node %d", s.removeNode))
		return false, r.admin.Remove(ctx, s.removeNode, false)
	case s.removeMember != "":
		return false, r.removeMember(ctx, s.removeMember)
	}
	r.say("no member has an unencrypted folder; requiring encryption")
	_, err = r.admin.SetRedundancy(ctx, &pb.ClusterSetRequest{RequireEncryption: true})
	return false, err
}

func checkCluster(status *pb.ClusterStatus) error {
	isEncrypted := func(n *pb.BlockNode) bool {
		return n.GetEncryption().GetState() == pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED
	}
	if status.GetRecoveryKey() == "" && slices.ContainsFunc(status.GetNodes(), isEncrypted) {
		return protocol.Errorf(protocol.PreconditionFailed,
			"the cluster has no recovery key, so a lost root key would lose its disks; run `ashlar cluster recovery-key` first")
	}
	return nil
}

func (r *run) look(ctx context.Context) (*pb.ClusterStatus, error) {
	status, err := r.Client.Status(ctx)
	if err != nil {
		return nil, err
	}
	v := view{members: status.GetMembers()}
	if !status.GetEncryptionRequired() {
		v.moving = FindUnfinishedMove(status)
	}
	if v.nodes, err = r.admin.Nodes(ctx, false, true); err != nil {
		return nil, err
	}
	if v.layouts, err = r.admin.Layouts(ctx); err != nil {
		return nil, err
	}
	r.view = v
	// Record the data folders of the unencrypted nodes now, because a removed node can no longer be queried.
	for _, info := range v.nodes {
		if n := info.GetNode(); isPlain(info) && !isIn(info, removed) && n.GetReachable() && r.folders[n.GetNode()] == nil {
			r.folders[n.GetNode()], _ = r.ListFolders(ctx, n) // the next look tries again
		}
	}
	return status, nil
}

func (r *run) changeLayout(ctx context.Context, changes []*pb.NodeChange) (done bool, err error) {
	plan, err := r.admin.Plan(ctx, changes)
	if err == nil {
		_, err = r.Apply(ctx, plan, layoutReason)
	}
	if err != nil {
		// Retry a refused layout change if it adds a node, because the leader may have added that node meanwhile. Any
		// other refusal is final.
		isAdded := func(c *pb.NodeChange) bool { return c.GetKind() == pb.NodeChange_ADD }
		return protocol.KindOf(err) == protocol.PreconditionFailed && !slices.ContainsFunc(changes, isAdded), err
	}
	for _, c := range changes {
		if c.GetKind() == pb.NodeChange_DRAIN {
			r.say(fmt.Sprintf("draining node %d", c.GetNode()))
		}
	}
	r.say(fmt.Sprintf("about %s move, %s", text.Count(plan.GetMovedBlocks(), "block"), text.Size(plan.GetMovedBytes())))
	return false, nil
}

func (r *run) removeMember(ctx context.Context, id string) error {
	address := r.view.members[slices.IndexFunc(r.view.members, func(m *pb.MetaMember) bool { return m.GetId() == id })].GetClientAddress()
	// Tell the operator now which disk to erase: the cluster keeps no record of a removed metaserver, so a later run
	// could not.
	r.say("removing the metaserver at " + address + "; erase its disk when it has left")
	r.members[id] = address
	_, err := r.admin.RemoveMember(ctx, id, false)
	if err == nil {
		r.view.members = slices.DeleteFunc(r.view.members, func(m *pb.MetaMember) bool { return m.GetId() == id })
	}
	return err
}

// releaseLeftovers returns the servers whose disks may be erased now. If erasing has to wait, it prints them instead,
// because a later run knows neither the metaservers nor the folders.
func (r *run) releaseLeftovers() []Leftover {
	all := r.listLeftovers()
	if r.view.moving == "" {
		return all
	}
	for _, l := range all {
		server := "the metaserver at " + l.Address
		if l.Node != 0 {
			server = fmt.Sprintf("node %d at %s", l.Node, l.Address)
		}
		if len(l.Folders) > 0 {
			server += " (" + text.SafeName(strings.Join(l.Folders, " ")) + ")"
		}
		r.say(fmt.Sprintf("%s has left; do not erase its disks until the metaservers of the machine %s have caught up", server, protocol.Quote(r.view.moving)))
	}
	return nil
}

func (r *run) listLeftovers() (all []Leftover) {
	replaced := r.view.findReplaced()
	for _, info := range r.view.nodes {
		n := info.GetNode()
		if folders, wasSeen := r.folders[n.GetNode()]; isIn(info, removed) && isPlain(info) && (wasSeen || slices.Contains(replaced, info)) {
			all = append(all, Leftover{Node: n.GetNode(), Address: n.GetAddress(), Zone: n.GetZone(), Folders: folders})
		}
	}
	// A removal may have succeeded although its response was lost.
	for _, id := range slices.Sorted(maps.Keys(r.members)) {
		if !slices.ContainsFunc(r.view.members, func(m *pb.MetaMember) bool { return m.GetId() == id }) {
			all = append(all, Leftover{Address: r.members[id]})
		}
	}
	return all
}
