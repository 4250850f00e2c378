package doctor

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// InspectRolesHere examines the single roles of this machine in this process.
func InspectRolesHere(ctx context.Context, a *app.App, folders []string) []monitor.Report {
	return monitor.InspectRoles(ctx, monitor.Search{Memories: a.RoleMemories(), Named: monitor.MakeAbsolute(folders), Volumes: a.Volumes()})
}

// startInspectingRoles returns a function that waits for the reports of this machine's single roles.
func (c Checkup) startInspectingRoles(ctx context.Context) func() []monitor.Report {
	done := make(chan []monitor.Report, 1)
	go func() { done <- runInChild(ctx, c.App, InspectRolesFlag, c.Folders, InspectRolesHere) }()
	return func() []monitor.Report { return <-done }
}

// concernsRole reports whether a single role is a part of the cluster in question. cluster is zero and status nil if
// they are unknown.
func (c Checkup) concernsRole(r monitor.Report, cluster protocol.ID, status *pb.ClusterStatus) bool {
	m := r.Machine
	addresses := slices.Clone(c.App.Endpoints)
	for _, member := range status.GetMembers() {
		addresses = append(addresses, member.GetClientAddress(), member.GetAdminAddress())
	}
	sharesAddress := slices.ContainsFunc(append(m.Peers, m.Address), func(address string) bool { return slices.Contains(addresses, address) })
	// The cluster does not miss a process that was started by hand and has never tried to join, such as a gateway
	// with the user's login.
	isEndedTrial := !m.IsRunning && !m.IsMember() && m.Place.Unit == nil && len(m.AdminPeers) == 0
	mayBeOfLogin := !c.App.NamesEndpoints() && m.Place.Unit != nil
	switch {
	case len(c.Folders) > 0:
		return true
	case status != nil && (r.IsUnconfirmed || isEndedTrial):
		return false
	case cluster.IsZero():
		return !c.App.NamesCluster() || sharesAddress || mayBeOfLogin
	case m.Cluster.IsZero():
		// Its --join may spell an address differently, or wrongly.
		return sharesAddress || mayBeOfLogin
	case m.Cluster != cluster:
		return false
	case m.IsRunning || !m.IsMember() || status == nil:
		return true
	}
	// It may have been removed, or have moved to another machine.
	member, node := diagnosis.Facts{Machine: m, Status: status}.FindOwnServer()
	isAwaited := member.GetSilent() || node != nil && !node.GetReachable()
	isHere := m.Address != "" && (member.GetClientAddress() == m.Address || node.GetAddress() == m.Address)
	keepsFailing := m.Place.Unit != nil && m.LastError != ""
	return isAwaited || isHere || keepsFailing
}

// diagnoseRoles returns the causes that the single roles show. seen has the status that this command has read, if any.
func (c Checkup) diagnoseRoles(ctx context.Context, reports []monitor.Report, seen diagnosis.Facts) diagnosis.Diagnosis {
	if seen.Status == nil {
		seen = chooseReport(reports).Facts()
	}
	results := make([]chan diagnosis.Diagnosis, len(reports))
	for i, r := range reports {
		facts := r.Facts()
		isSameCluster := string(seen.Status.GetCluster()) == string(r.Machine.Cluster[:])
		// A server that runs is judged by what it reaches itself.
		isCutOff := r.Machine.IsSelfReported && !slices.ContainsFunc(r.Machine.Disks, diagnosis.Disk.IsFaulty)
		if facts.Status == nil && isSameCluster && !isCutOff {
			facts.Status, facts.IsCurrent = seen.Status, seen.IsCurrent
		}
		results[i] = make(chan diagnosis.Diagnosis, 1)
		go func() { results[i] <- c.diagnoseServer(ctx, facts, reports) }()
	}
	// The trouble of a server that runs may come from one beside it that does not.
	var stopped, running diagnosis.Diagnosis
	for i, r := range reports {
		if r.Machine.IsRunning {
			running.Add(<-results[i])
		} else {
			stopped.Add(<-results[i])
		}
	}
	stopped.Add(running)
	return stopped
}

// chooseReport returns the report that knows the most about the cluster; a zero one if none knows anything.
func chooseReport(reports []monitor.Report) monitor.Report {
	for _, knows := range []func(monitor.Report) bool{
		func(r monitor.Report) bool { return r.IsCurrent && r.Findings != nil },
		func(r monitor.Report) bool { return r.IsCurrent },
		func(r monitor.Report) bool { return r.Findings != nil },
		func(r monitor.Report) bool { return r.Status != nil },
	} {
		if at := slices.IndexFunc(reports, knows); at >= 0 {
			return reports[at]
		}
	}
	return monitor.Report{}
}

// borrowFindings returns the findings of the cluster as far as a single role may read them, for a user without a login.
func borrowFindings(reports []monitor.Report) ([]*pb.Finding, error) {
	r := chooseReport(reports)
	facts := r.Facts()
	if facts.Status == nil {
		return nil, protocol.Errorf(protocol.Unavailable, "the cluster was not checked: this user has no login, and no server of this machine reaches a metaserver")
	}
	if answer := r.ClusterFindings(); answer != nil {
		found := answer.GetFindings()
		own, _ := facts.FindOwnServer()
		if own != nil && slices.ContainsFunc(found, func(f *pb.Finding) bool { return f.GetSeverity() != pb.Finding_NOTE }) {
			login := advice.RunOnFolders("log in as an operator", "login", own.GetAdminAddress(), "--dir", facts.Disks[0].Path)
			found = append(found, advice.NoLogin.New("", "this user has no login, which commands for the cluster need", login))
		}
		return found, nil
	}
	next := advice.Read("run `ashlar doctor` on the machine of a metaserver, or after `ashlar login`")
	found := []*pb.Finding{advice.NoLogin.New(OnlyThisMachine, "only this machine was checked, because this user has no login", next)}
	switch {
	case !slices.ContainsFunc(facts.Status.GetMembers(), (*pb.MetaMember).GetLeader):
		found = append(found, advice.NoLeader.New("", "the metaservers have no leader", next))
	case slices.ContainsFunc(reports, func(r monitor.Report) bool { return r.Machine.Role == diagnosis.Gateway }):
		found = append(found, listOutages(facts.Status)...)
	}
	for _, r := range reports {
		_, n := r.Facts().FindOwnServer()
		// A node from which the leader gets no response is left to the diagnosis of this machine.
		if n.GetReachable() || advice.IsUnanswered(advice.SilenceOf(n)) {
			continue
		}
		f := advice.BlockserverSilent.New(fmt.Sprint("node ", n.GetNode()), "the leader cannot use the blockserver at "+n.GetAddress(), next)
		if !slices.ContainsFunc(found, func(other *pb.Finding) bool { return advice.KeyOf(other) == advice.KeyOf(f) }) {
			found = append(found, f)
		}
	}
	return found, nil
}

// listOutages returns the findings that the status alone shows, and that keep a gateway from serving its clients.
func listOutages(status *pb.ClusterStatus) []*pb.Finding {
	facts := findings.Facts{Status: status, Now: time.Now()}
	for _, n := range status.GetNodes() {
		facts.Nodes = append(facts.Nodes, &pb.NodeInfo{Node: n})
	}
	if status.GetMetaserversFull() {
		facts.Refused = "the disks of the metaservers are full"
	}
	found := findings.List(facts)
	if end := slices.IndexFunc(found, func(f *pb.Finding) bool { return f.GetSeverity() != pb.Finding_CRITICAL && f.GetCause() == "" }); end >= 0 {
		return found[:end]
	}
	return found
}

// OnlyThisMachine is the subject of the note that the findings of the cluster are unknown.
const OnlyThisMachine = "this machine"

// RefuseSingleRoles returns an error if the folders are those of `ashlar metaserver` or `ashlar blockserver`.
func RefuseSingleRoles(folders []string) error {
	found, _ := hung.Call(new(hung.Guard), disks.Timeout, func() ([]monitor.Start, error) {
		// A disk of `ashlar server` that has lost its own files looks the same.
		if slices.ContainsFunc(folders, disks.HasOwnFiles) {
			return nil, nil
		}
		return monitor.Recognize(folders[0]), nil
	})
	if len(found) == 0 {
		return nil
	}
	err := protocol.Errorf(protocol.InvalidArgument, "%s is a folder of `ashlar %s`, and only those of `ashlar server` are rebuilt in place; nothing was changed",
		found[0].Folders[0], found[0].Role)
	return app.WithHint(err, advice.Line(advice.Show("find out whether it needs a repair, and which", append([]string{"doctor"}, folders...)...)))
}
