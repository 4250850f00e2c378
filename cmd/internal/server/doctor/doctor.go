// Package doctor reads the state of a cluster, and adds what the servers of this machine know, whether they run or not.
// Package diagnosis finds the causes in these facts.
package doctor

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// InspectFlag and InspectRolesFlag make `ashlar doctor` print the result of InspectHere and InspectRolesHere.
	InspectFlag, InspectRolesFlag = "inspect-only", "inspect-roles"
	// factsTimeout bounds the wait for a server of this machine, and probeTimeout for one that probes its disks.
	factsTimeout, probeTimeout = 3 * time.Second, 13 * time.Second
)

// Checkup is the diagnosis of `ashlar doctor` or `ashlar status`.
type Checkup struct {
	App *app.App
	// Folders are those that the user has named.
	Folders []string
	// IsThorough makes it probe disks and links even if the leader responds.
	IsThorough bool
	// MayLackLogin lets the single roles of this machine speak for the cluster if this user has no login.
	MayLackLogin bool
}

// Diagnose calls read at the leader, or else at any metaserver, and finds the causes that this machine can see.
func Diagnose[T any](
	ctx context.Context, c Checkup, read func(context.Context, *client.Client, bool) (T, error),
) (r diagnosis.Reading[T], d diagnosis.Diagnosis) {
	var awaitRoles func() []monitor.Report
	if c.IsThorough {
		awaitRoles = sync.OnceValue(c.startInspectingRoles(ctx))
	}
	var named diagnosis.Machine
	if len(c.Folders) > 0 {
		named = inspectInChild(ctx, c.App, c.Folders)
		// Without its record, the folder of a single role looks like a damaged disk of `ashlar server`.
		switch {
		case !named.Cluster.IsZero():
			awaitRoles = nil
		case len(awaitRoles()) > 0:
			named = diagnosis.Machine{}
		case !slices.ContainsFunc(named.Disks, diagnosis.Disk.IsFaulty):
			r.Err = protocol.Errorf(protocol.InvalidArgument, "%s has no store; name the folders of a server, and mount their disks", protocol.Quote(c.Folders[0]))
			return r, d
		}
	}
	asked := make(chan []diagnosis.Machine, 1)
	go func() { asked <- askServers(ctx, c.App, c.IsThorough) }()
	var cluster protocol.ID
	if opened, err := c.App.OpenClient(ctx); err != nil {
		r.Err = err
	} else {
		defer opened.Close()
		cluster = opened.Cluster()
		r = diagnosis.ReadCluster(ctx, opened, read)
		// An election or a lost packet should not fail the check.
		if c.IsThorough && !r.IsCurrent && slices.ContainsFunc(r.Status.GetMembers(), (*pb.MetaMember).GetLeader) {
			r = diagnosis.ReadCluster(ctx, opened, read)
		}
		r.ProbeNodes(ctx, opened, true)
	}
	machines := <-asked
	if !c.IsThorough && !r.IsCurrent {
		c.IsThorough = true
		awaitRoles = c.startInspectingRoles(ctx)
		machines = askServers(ctx, c.App, true)
	}
	var roles []monitor.Report
	if awaitRoles != nil {
		roles = slices.DeleteFunc(awaitRoles(), func(one monitor.Report) bool { return !c.concernsRole(one, cluster, r.Status) })
	}
	switch {
	case len(c.Folders) > 0 && len(roles) > 0:
		machines = nil
		if own := roles[0].Machine.Cluster; r.Err == nil && !own.IsZero() && cluster != own {
			r = diagnosis.Reading[T]{Err: errOtherCluster(cluster)}
		}
	case len(c.Folders) > 0:
		machines = slices.DeleteFunc(machines, func(m diagnosis.Machine) bool {
			return !named.IsRunning || m.Cluster != named.Cluster || m.Name != named.Name
		})
		machines = append(machines, named)[:1]
		if r.Err == nil && cluster != named.Cluster {
			r = diagnosis.Reading[T]{Err: errOtherCluster(cluster)}
		}
	case len(machines) == 0 && c.IsThorough:
		machines = c.inspectInstalled(ctx, cluster, r.Status)
		// A package installs the settings of `ashlar server` beside those of the single roles.
		machines = slices.DeleteFunc(machines, func(m diagnosis.Machine) bool { return len(roles) > 0 && m.Cluster.IsZero() })
	}
	isSilent := protocol.KindOf(r.Err) == protocol.Unavailable
	knowsCluster := c.App.TLS.IsSet() || !cluster.IsZero()
	if len(machines)+len(roles) == 0 && isSilent && knowsCluster {
		machines = []diagnosis.Machine{{Peers: c.App.Endpoints}}
	}
	seen := diagnosis.Facts{Status: r.Status, IsCurrent: r.IsCurrent, Transfers: r.Transfers, Paths: r.Paths}
	for _, m := range machines {
		facts := seen
		facts.Machine = m
		d.Add(c.diagnoseServer(ctx, facts, nil))
	}
	if !isSilent {
		d.Causes = slices.DeleteFunc(d.Causes, advice.ServerWaits.Is) // the error says more
	}
	d.Add(c.diagnoseRoles(ctx, roles, seen))
	if len(d.Causes) == 0 && r.Err == nil {
		d.Add(diagnosis.Diagnose(seen).Complete(c.App.Place())) // This command is a client too.
	}
	lacksLogin := r.Err != nil && len(machines) == 0 && !c.App.NamesCluster() && !c.App.TLS.IsSet()
	if lacksLogin && c.MayLackLogin && len(roles) > 0 {
		var borrowed []*pb.Finding
		borrowed, r.Err = borrowFindings(roles)
		d.Others = append(borrowed, d.Others...)
	}
	if ctx.Err() != nil {
		return diagnosis.Reading[T]{Err: ctx.Err()}, diagnosis.Diagnosis{}
	}
	return r, d
}

// diagnoseServer leaves out the links to stopped neighbors, which have their own findings.
func (c Checkup) diagnoseServer(ctx context.Context, facts diagnosis.Facts, neighbors []monitor.Report) diagnosis.Diagnosis {
	if c.IsThorough {
		facts.ProbeLinks(ctx)
	}
	facts.Links = slices.DeleteFunc(facts.Links, func(l diagnosis.Link) bool {
		return slices.ContainsFunc(neighbors, func(r monitor.Report) bool { return !r.Machine.IsRunning && r.Machine.Address == l.Address })
	})
	d := diagnosis.Diagnose(facts).Complete(placeFor(c.App, facts.Machine))
	d.Others = append(facts.JudgeOthers(), facts.JudgeSetAside()...)
	return d
}

func errOtherCluster(cluster protocol.ID) error {
	return protocol.Errorf(protocol.Unavailable, "no metaserver of these folders responds, only one of cluster %s", cluster)
}

// placeFor combines how this command was called with how the server is started.
func placeFor(a *app.App, m diagnosis.Machine) advice.Place {
	p := a.Place()
	p.Hosts = slices.Concat(p.Hosts, m.Place.Hosts)
	p.Unit, p.ServerArgs, p.KeyFlags = m.Place.Unit, m.Place.ServerArgs, m.Place.KeyFlags
	p.Owner = cmp.Or(m.Place.Owner, p.Owner)
	if m.Role != "" && !a.NamesCluster() {
		p.ClientUser = "" // The user of a single role has no login.
	}
	if !m.IsRunning {
		// A container ends with its server, so this one is another, and will be gone when its advice is read.
		p.Container = m.Place.Container
	}
	return p
}

// MergeFindings returns the findings of this machine and of the cluster as one list.
func MergeFindings(a *app.App, d diagnosis.Diagnosis, ofCluster []report.Finding) []*pb.Finding {
	list, place := slices.Concat(d.Others, report.Sources(ofCluster)), a.Place()
	for i, f := range list {
		list[i] = place.Complete(f)
	}
	return d.Merge(list)
}

// askServers returns the facts of the servers that run on this machine.
func askServers(ctx context.Context, a *app.App, probe bool) (machines []diagnosis.Machine) {
	limit := factsTimeout
	if probe {
		limit = probeTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for _, login := range a.LocalServers() {
		var m diagnosis.Machine
		if control.Call(ctx, login, monitor.PathFacts, probe, &m) == nil {
			machines = append(machines, m)
		}
	}
	return machines
}

// inspectInstalled looks at the folders of the servers that could not be asked. cluster is zero if it is unknown.
func (c Checkup) inspectInstalled(ctx context.Context, cluster protocol.ID, status *pb.ClusterStatus) (machines []diagnosis.Machine) {
	known := monitor.ListServers(c.App.ServerMemories()...)
	for _, r := range known {
		if c.concerns(r.Describe(), cluster, status) {
			machines = append(machines, inspectInChild(ctx, c.App, r.Folders))
		}
	}
	if len(known) > 0 || status != nil || c.App.NamesCluster() {
		return machines
	}
	if folders, _ := ExpandServerFolders(c.App.ConfiguredFolders()); len(folders) > 0 {
		return []diagnosis.Machine{inspectInChild(ctx, c.App, folders)}
	}
	for _, r := range monitor.ListRefused(c.App.ServerMemories()...) {
		machines = append(machines, inspectInChild(ctx, c.App, r.Folders))
	}
	return machines
}

// concerns reports whether a server that once ran here is a part of the cluster in question.
func (c Checkup) concerns(m diagnosis.Machine, cluster protocol.ID, status *pb.ClusterStatus) bool {
	switch {
	case status != nil:
		// Its disks may have been retired, or moved to another machine.
		return m.Cluster == cluster && (m.IsClone || slices.ContainsFunc(status.GetNodes(), func(n *pb.BlockNode) bool {
			host, _, _ := net.SplitHostPort(n.GetAddress())
			isOwn := slices.ContainsFunc(m.Disks, func(d diagnosis.Disk) bool { return d.Node == n.GetNode() })
			return isOwn && n.GetState() != pb.NodeState_NODE_STATE_REMOVED && (host == m.FormerHost || !n.GetReachable())
		}))
	case !cluster.IsZero():
		return m.Cluster == cluster
	}
	return !c.App.NamesCluster() || slices.Contains(c.App.Endpoints, net.JoinHostPort(m.FormerHost, strconv.Itoa(m.BasePort)))
}

// ExpandServerFolders reads the arguments of `ashlar server`.
func ExpandServerFolders(args []string) (folders []string, err error) {
	for _, arg := range args {
		if at := strings.LastIndex(arg, "="); at > 0 {
			arg = arg[:at]
		}
		paths, err := disks.ExpandFolders(arg)
		if err != nil {
			return nil, err
		}
		folders = append(folders, paths...)
	}
	return folders, nil
}

func inspectInChild(ctx context.Context, a *app.App, folders []string) diagnosis.Machine {
	return runInChild(ctx, a, InspectFlag, folders, InspectHere)
}

// runInChild leaves the folders to a child process, because a process that has touched a hung disk cannot end. With
// the flag, doctor prints the result of inspect.
func runInChild[T any](ctx context.Context, a *app.App, flag string, folders []string, inspect func(context.Context, *app.App, []string) T) (m T) {
	child := exec.CommandContext(ctx, a.Executable, slices.Concat([]string{"doctor", "--" + flag, "--"}, folders)...)
	out, err := child.StdoutPipe()
	if err != nil || child.Start() != nil {
		return inspect(ctx, a, folders)
	}
	defer context.AfterFunc(ctx, func() { _ = out.Close() })()
	err = json.NewDecoder(out).Decode(&m)
	go func() { _ = child.Wait() }()
	if err != nil && ctx.Err() == nil {
		return inspect(ctx, a, folders)
	}
	return m
}

// InspectHere examines the folders of `ashlar server` in this process.
func InspectHere(ctx context.Context, a *app.App, folders []string) diagnosis.Machine {
	return monitor.FindServer(folders, a.ServerMemories()...).InspectServer(ctx)
}

// CompleteStatus completes the findings of a status. The leader cannot know whether clients on this machine are served,
// so its status also gets the causes that this machine finds. With stale, only good news waits for that.
func CompleteStatus(ctx context.Context, a *app.App, s *report.Status, stale bool) {
	critical, warnings := report.CountWrong(s.Found)
	isStaleBadNews := stale && critical+warnings > 0
	if !s.IsFromLeader() || isStaleBadNews {
		report.Complete(s.Found, a.Place())
		return
	}
	readNothing := func(context.Context, *client.Client, bool) (struct{}, error) { return struct{}{}, nil }
	r, d := Diagnose(ctx, Checkup{App: a}, readNothing)
	if !r.IsCurrent && len(d.Causes) == 0 {
		const what = "the leader has stopped answering this machine, so the cluster could not be checked"
		d.Others = append(d.Others, advice.LeaderUnreachable.New("", what, advice.Show("look for the cause", "doctor")))
	}
	s.Found = report.FindingsOf(MergeFindings(a, d, s.Found))
	s.MinIOMove = d.Move
}
