package metaserver

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/livecluster"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/health/damage"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// This file collects the facts of a recovery, and explains the verdict. Package verdict has the rules.
//
// Only the versions that blockservers have seen show an older copy of a folder, here as at any ordinary start. Garbage
// collection therefore continues after a lossless recovery, but only if all blockservers are reachable except the one
// on the lost disk. When that one returns, its version is checked too (startGeneration in package state).

// loss describes the writes that a recovery may lose.
type loss struct {
	survivor replica.Survivor
	// responding are the admin addresses of other voters of the old group that respond, by id.
	responding map[string]string
	// unpromoted has the ids of the non-voters that respond, and know no later configuration.
	unpromoted map[string]bool
	// votingMachines has the labels of the voters' machines, each once.
	votingMachines []string
	// successor is the admin address of a metaserver whose group has begun a later recovery generation. running is the
	// admin address of a metaserver that knows a leader, which means that the old group still works. Groups superseded
	// by an earlier recovery are ignored. Each is empty if there is no such metaserver.
	successor, running string
	// witness describes a blockserver that is in contact with a leader.
	witness string
	// original is the admin address of another process with the survivor's id. ahead is that of a voter on another
	// machine that has applied entries which the survivor lacks.
	original, ahead string
	// isBehindMachine means that the survivor's log ends before the position of replica.Config.Witness.
	isBehindMachine bool
	// replaces is Config.ReplaceRunningCluster.
	replaces bool
	// highest is the highest recovery generation that any server knows. met is the highest metadata version that a
	// blockserver has seen. heard and silent count the reachable and unreachable blockservers.
	highest       uint32
	met           protocol.Version
	heard, silent int
	// silentNodes are the numbers of the unreachable blockservers, and cost has the objects that need them.
	silentNodes []uint32
	cost        damage.Count
	// backup is on the blockservers, and newer than the survivor unless it is zero.
	backup             protocol.Manifest
	isBackupUnreadable bool
}

// A follower still reports its leader for a moment after the leader has stopped. It notices within forgetLeaderWithin.
const forgetLeaderWithin, askAgainAfter = 5 * time.Second, 200 * time.Millisecond

// askMetaservers queries the other metaservers, and retries while they report a leader that is itself unreachable.
func (l *loss) askMetaservers(ctx context.Context, cfg Config, own port, rows []*record.MetaMember) {
	for begun := time.Now(); ; {
		isLast := time.Since(begun) > forgetLeaderWithin
		if leads := l.askMetaserversOnce(ctx, cfg, own, rows); leads || l.running == "" || isLast || !sleep.For(ctx, askAgainAfter) {
			return
		}
	}
}

// askMetaserversOnce queries the other metaservers once, and reports whether one of them is the leader.
func (l *loss) askMetaserversOnce(ctx context.Context, cfg Config, own port, rows []*record.MetaMember) (leads bool) {
	places := append([]string(nil), cfg.Join...)
	for _, m := range rows {
		places = append(places, m.GetAdminAddress())
		if label := m.GetMachine(); label != "" && l.isVoter(m.GetId()) && !slices.Contains(l.votingMachines, label) {
			l.votingMachines = append(l.votingMachines, label)
		}
	}
	c := admin.NewTLSClient(l.survivor.Cluster, cfg.trust)
	defer c.Close()
	generation := l.survivor.Version.Generation
	l.running, l.responding, l.unpromoted = "", map[string]string{}, map[string]bool{}
	askAll(ctx, withoutOwnAddress(places, own), c.Hello, func(addr string, h admin.Hello, err error) bool {
		if err != nil || h.Cluster != l.survivor.Cluster {
			return false
		}
		l.highest = max(l.highest, min(h.Generation, protocol.MaxMetGeneration))
		if h.Server == l.survivor.ID {
			l.original = addr
			return false
		}
		member := l.isVoter(h.Server)
		// Only a voter on another machine is reported as being ahead of this one, because an operator cannot choose
		// which of one machine's metaservers to recover from.
		isHere := cfg.Machine != "" &&
			slices.ContainsFunc(rows, func(m *record.MetaMember) bool { return m.GetId() == h.Server && m.GetMachine() == cfg.Machine })
		if member && !isHere && h.Applied > l.survivor.Index {
			l.ahead = addr
		}
		switch {
		case h.Generation > generation && !member:
			l.successor = addr
		case h.Leader != "" && (member || h.Generation == 0 || h.Generation >= generation):
			l.running, leads = addr, leads || h.Leader == h.Server
		}
		if member {
			l.responding[h.Server] = addr
		} else if h.Configuration > 0 && h.Configuration <= l.survivor.Index {
			l.unpromoted[h.Server] = true
		}
		return false
	})
	return leads
}

func (l *loss) askBlockservers(ctx context.Context, cfg Config, cluster protocol.ID, nodes []*record.Node) {
	c := rpc.NewClient(rpc.ClientConfig{
		Cluster: cluster, MaxConnsPerHost: 1, MaxAnswer: 64 << 10, Timeout: dispatch.DefaultPingTimeout, Trust: cfg.trust, Servers: trust.Block,
	})
	defer c.Close()
	ask := func(ctx context.Context, addr string) (*pb.BlockserverStatus, error) { return askStatus(ctx, c, addr) }
	askAll(ctx, addressesOf(nodes), ask, func(addr string, st *pb.BlockserverStatus, err error) bool {
		if err != nil {
			l.silent++
			for i, n := range nodes {
				if state.IsMember(n) && n.GetAddress() == addr {
					l.silentNodes = append(l.silentNodes, uint32(i+1))
				}
			}
			return false
		}
		l.heard++
		l.met = l.met.Max(pbversion.From(st.GetHighestSeen()))
		return false
	})
	l.highest = max(l.highest, min(l.met.Generation, protocol.MaxMetGeneration))
}

// findNewerBackup asks the blockservers that have responded.
func (l *loss) findNewerBackup(ctx context.Context, cfg Config, nodes []*record.Node) {
	isSilent := func(node uint32, _ string) bool { return slices.Contains(l.silentNodes, node) }
	newest, _ := askNewestBackups(ctx, l.survivor.Cluster, cfg.trust, nodes, isSilent)
	if !l.survivor.Version.Less(newest.Version) {
		return
	}
	l.backup, l.isBackupUnreadable = newest, true
	if cfg.FindReadableBackup == nil {
		return
	}
	var addresses []string
	for i, n := range nodes {
		if state.IsMember(n) && !isSilent(uint32(i+1), "") {
			addresses = append(addresses, n.GetAddress())
		}
	}
	if readable, ok := cfg.FindReadableBackup(ctx, l.survivor.Cluster, addresses, cfg.trust, l.survivor.Version); ok {
		l.backup, l.isBackupUnreadable = readable, false
	}
}

// judge asks for the verdict on a recovery.
func (l *loss) judge(accepted bool) verdict.Verdict {
	s := l.survivor
	own := verdict.Metaserver{
		ID: s.ID, State: verdict.Intact, MayBeUndone: s.MayBeUndone, IsBehindWitness: l.isBehindMachine,
		Position: verdict.Position{Version: s.Version, Term: s.Term, Index: s.Index},
	}
	for _, m := range s.Members {
		if m.Voter {
			own.Voters = append(own.Voters, m.ID)
		}
	}
	facts := verdict.Facts{
		Disks: []verdict.Disk{{State: verdict.Works, Meta: &own}}, HasLeader: l.refuseIfRunning() != nil, IsOtherVoterAhead: l.ahead != "",
		HasVoterElsewhere: len(l.votingMachines) > 1, HasUnconfirmedNonVoter: l.findUnconfirmed() != nil,
		Seen: l.met, Backup: &verdict.Backup{Version: l.backup.Version, IsUnreadable: l.isBackupUnreadable},
	}
	return verdict.Judge(facts, verdict.Request{Purpose: verdict.ToRecover, AcceptLoss: accepted, ReplaceRunning: l.replaces})
}

// refuseRecovery returns why the recovery is refused, or nil.
func (l *loss) refuseRecovery(accepted bool) error {
	v := l.judge(accepted)
	switch {
	case v.Action == verdict.BeginGroup:
		return nil
	case v.Reason == verdict.Responds:
		return l.refuseIfRunning()
	case v.Reason == verdict.OtherIsAhead:
		return protocol.Errorf(protocol.InvalidArgument,
			"nothing was done: the metaserver at %s has acknowledged writes that this one lacks; run the recovery there", l.ahead)
	case v.Reason == verdict.BackupIsNewer:
		return protocol.Errorf(protocol.PreconditionFailed,
			"nothing was done: this metaserver is at version %s, and the blockservers have a newer backup, of version %s from %s. "+
				"If no other metaserver can be brought back, restore that with `ashlar rebuild` (docs/recover/restore.md)",
			l.survivor.Version, l.backup.Version, text.Time(l.backup.Time.UTC()))
	}
	return protocol.Errorf(protocol.InvalidArgument, "nothing was done; it needs --accept-loss, because %s.\n\n%s", l.explainGap(v.Gap), l)
}

// refuseIfRunning returns PreconditionFailed if the cluster has a leader, or can elect one.
func (l *loss) refuseIfRunning() error {
	voters, here := l.survivor.Voters(), len(l.responding)
	if l.isVoter(l.survivor.ID) {
		here++
	}
	switch {
	case l.original != "":
		return livecluster.NewRefusal(fmt.Errorf("this folder %w of the metaserver that runs at %s", ErrCopy, l.original), ". "+livecluster.Advice)
	case l.successor != "":
		return livecluster.NewRefusal(fmt.Errorf("cluster %s has continued without this metaserver, in a later generation", l.survivor.Cluster),
			"; move this folder away and start with --join "+l.successor+". "+livecluster.Advice)
	case l.running != "":
		return livecluster.NewRefusal(fmt.Errorf("the metaserver at %s knows a leader, so the cluster has a quorum and nothing is lost", l.running),
			"; start this one without --recover-from-survivor. "+livecluster.Advice)
	case here > voters/2 && (l.witness == "" || len(l.responding) > 0):
		return livecluster.NewRefusal(fmt.Errorf("%d of %d metaservers are here or respond (%s), which is a majority, and nothing is lost", here, voters, l.left()),
			"; start this one without --recover-from-survivor")
	case l.witness != "":
		return livecluster.Refuse(l.survivor.Cluster, l.witness)
	}
	return nil
}

// isVoter reports whether id is a voter according to the survivor's log.
func (l *loss) isVoter(id string) bool {
	return slices.ContainsFunc(l.survivor.Members, func(m replica.Member) bool { return m.ID == id && m.Voter })
}

// findUnconfirmed returns a non-voter that may have got a vote, or nil.
func (l *loss) findUnconfirmed() *replica.Member {
	for _, m := range l.survivor.Members {
		if !m.Voter && !l.unpromoted[m.ID] {
			return &m
		}
	}
	return nil
}

// explainGap says why the survivor may lack committed entries.
func (l *loss) explainGap(gap verdict.Gap) string {
	switch gap {
	case verdict.GroupRuns:
		return "the cluster is still running"
	case verdict.HadNoVote:
		return "this metaserver had no vote, so the group did not wait for it"
	case verdict.OthersCouldCommit:
		return "the other voters could commit without this one"
	case verdict.MayBeDemoted:
		return "the voter on the other machine may have demoted this one to a non-voter, and continued alone"
	case verdict.BlockserverSawMore:
		return "a blockserver has seen a later version than this folder has"
	case verdict.WitnessSawMore:
		return "this machine has seen a later log entry than this folder has, so it may be an older copy (if you have the current disk, mount it)"
	case verdict.OtherMayBePromoted:
		return fmt.Sprintf("the non-voter at %s does not confirm that it never got a vote (if it is stopped, start it and try again)",
			l.findUnconfirmed().RaftAddress)
	}
	return "the blockservers have a newer backup"
}

// isLossless reports whether the survivor has every committed entry.
func (l *loss) isLossless() bool { return l.judge(false).Action == verdict.BeginGroup }

// mayCollectGarbage reports whether garbage collection may go on without an operator.
func (l *loss) mayCollectGarbage() bool {
	return l.isLossless() && l.silent <= min(1, l.heard)
}

// left lists the admin addresses of the other metaservers that still respond.
func (l *loss) left() string { return strings.Join(slices.Sorted(maps.Values(l.responding)), ", ") }

// String says what is kept, what may be lost, and what happens next.
func (l *loss) String() string {
	s, b := l.survivor, &strings.Builder{}
	when := func(t time.Time) string { return text.Time(t.UTC()) }
	fmt.Fprintf(b, "Kept: all that this metaserver holds, up to version %s (entry %d of term %d, written %s).\n", s.Version, s.Index, s.Term, when(s.Written))
	from := s.Version
	from.Counter++
	fmt.Fprintf(b, "Lost: what the %d other metaservers acknowledged after that, from version %s and %s on. ", len(s.Members)-1, from, when(s.Written))
	switch {
	case s.Version.Generation < l.met.Generation:
		fmt.Fprintf(b, "A blockserver has seen version %s: the cluster has continued in a later generation, from a backup or from another metaserver. Look for its metaservers first; what they have acknowledged is lost as well.\n", l.met)
	case s.Version.Less(l.met):
		fmt.Fprintf(b, "The loss extends at least to version %s, which a blockserver has seen; its full extent is unknown.\n", l.met)
	default:
		b.WriteString("The extent of the loss is unknown.\n")
	}
	if s.Version.Less(l.backup.Version) {
		fmt.Fprintf(b, "The blockservers know a newer backup, of version %s, which this recovery does not use. What only that backup has is lost.\n", l.backup.Version)
	}
	if l.silent > 0 {
		fmt.Fprintf(b, "Of the blockservers, %d do not respond; they may have seen later versions.\n", l.silent)
	}
	if l.cost.Damaged.Total()+l.cost.DamagedBackups > 0 {
		fmt.Fprintf(b, "%s\n\n", l.cost.Cost("If they are gone too, that"))
	}
	if len(l.responding) > 0 && !l.replaces {
		fmt.Fprintf(b, "Other metaservers that are left: %s. Stop each, run this command there too, and recover only from the one that has come furthest: the one with the highest term, and of several the one with the highest entry.\n", l.left())
	}
	b.WriteString("Then: a new generation begins, and a group of one that others join with --join, on empty folders. The lost ones are no longer members.\n" +
		"Nothing is deleted before `ashlar gc resume`: no block, no prefix, nothing in the trash.")
	return b.String()
}
