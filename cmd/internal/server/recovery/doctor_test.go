//go:build scenarios

package recovery_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// diagnose returns the causes that `ashlar doctor` finds on the machine.
func (w world) diagnose(isRunning bool) []*pb.Finding {
	f := diagnosis.Facts{Machine: diagnosis.Machine{Name: "here", Host: "here", Cluster: protocol.ID{1}, IsRunning: isRunning, Uptime: time.Hour}}
	responds := func(s server) bool { return s.runs() && (isRunning || !s.isHere()) }
	f.IsCurrent = w.isMajority(responds)
	status := &pb.ClusterStatus{}
	for i, s := range w.all() {
		machine, node := s.name, uint32(i+1)
		if s.isHere() {
			machine = f.Name
			f.Disks = append(f.Disks, s.describeForDoctor(node))
		} else if !s.runs() {
			f.Links = append(f.Links, diagnosis.Link{Machine: machine, Address: machine + ":7400", State: diagnosis.Silent})
		}
		status.Nodes = append(status.Nodes, &pb.BlockNode{Node: node, Zone: machine, Address: machine + ":7420", Reachable: responds(s)})
		if s.role == blocksOnly {
			continue
		}
		status.Members = append(status.Members, &pb.MetaMember{
			Id: s.name, Machine: machine, ClientAddress: machine + ":7400", Voter: s.role == voter, Silent: !responds(s), Leader: f.IsCurrent && responds(s),
		})
		if responds(s) {
			f.Status = status
		}
		if responds(s) && s.isHere() {
			f.Voters = w.listVoters()
		}
		if !s.isHere() {
			f.Peers = append(f.Peers, machine+":7400")
		}
	}
	return diagnosis.Diagnose(f).Causes
}

func (s server) describeForDoctor(node uint32) diagnosis.Disk {
	d := diagnosis.Disk{ID: s.name, Path: s.name, Node: node}
	if s.role != blocksOnly {
		d.Member, d.HasMetadata = s.name, s.fate != down
	}
	switch s.fate {
	case down:
		d.Fault = diagnosis.Missing
	case damagedLog, damagedTable:
		d.Fault = diagnosis.DamagedMetadata
	}
	return d
}

// follow returns the verdict of a step's command, or false if the step gives nothing up.
func (w world) follow(step *pb.Step) (v verdict.Verdict, asks bool) {
	command, acceptsLoss := strings.CutSuffix(step.GetCommand(), " --accept-loss")
	q := verdict.Request{Purpose: verdict.ToGiveUp, AcceptLoss: acceptsLoss}
	if disks, is := strings.CutPrefix(command, "ashlar disk forget "); is {
		q.Disks = strings.Fields(disks)
	} else if machines, is := strings.CutPrefix(command, "ashlar node remove --machine "); is {
		q.Machines = strings.Split(machines, ",")
	} else if strings.HasPrefix(command, "ashlar rebuild --data") {
		q.Purpose = verdict.ToRebuild
	} else {
		return v, false
	}
	return verdict.Judge(w.facts(q.Purpose), q), step.GetAction() == "run"
}

func TestDoctorAdvisesOnlyWhatIsAccepted(t *testing.T) {
	t.Parallel()
	// A diagnosis cannot see that a log is stale, and says so in its step.
	isUnseen := func(s server) bool { return s.isGone() || s.fate == stale }
	advised := map[verdict.Action]int{}
	for w := range eachWorld() {
		if slices.ContainsFunc(w.all(), isUnseen) {
			continue
		}
		// If no metaserver runs, only the logs show that one has no vote. The rebuild reads them, and changes nothing.
		hidesVoters := !slices.ContainsFunc(w.all(), server.runsMetaserver) && slices.ContainsFunc(w.here, server.isNonVoter)
		for _, cause := range slices.Concat(w.diagnose(true), w.diagnose(false)) {
			for _, step := range cause.GetSteps() {
				v, asks := w.follow(step)
				isGuess := hidesVoters && v.Reason == verdict.MetadataIsMissing
				if !asks || isGuess {
					continue
				}
				advised[v.Action]++
				if !changesAnything(v) && v.Action != verdict.DraftRebuild {
					t.Fatalf("`%s` gets %+v in %+v", step.GetCommand(), v, w)
				}
				if changesAnything(v) && v.Risks != 0 && !step.GetLosesData() {
					t.Fatalf("`%s` is not marked as losing data in %+v", step.GetCommand(), w)
				}
			}
		}
	}
	if len(advised) != 3 {
		t.Errorf("doctor advises only %v", advised)
	}
}

func (s server) runsMetaserver() bool { return s.runs() && s.role != blocksOnly }

func (s server) isNonVoter() bool { return s.role == nonVoter }

func TestDoctorAdvisesTheRebuildThatARunningMachineNeeds(t *testing.T) {
	t.Parallel()
	isUnseen := func(s server) bool { return s.isGone() || s.fate == stale || s.isNonVoter() }
	rebuilds := func(step *pb.Step) bool { return strings.HasPrefix(step.GetCommand(), "ashlar rebuild --data") }
	hasRebuild := func(cause *pb.Finding) bool { return slices.ContainsFunc(cause.GetSteps(), rebuilds) }
	for w := range eachWorld() {
		if len(w.others) > 0 || slices.ContainsFunc(w.here, isUnseen) {
			continue
		}
		v := verdict.Judge(w.facts(verdict.ToRebuild), w.request(verdict.ToRebuild, false))
		if v.Action == verdict.DraftRebuild && !slices.ContainsFunc(w.diagnose(true), hasRebuild) {
			t.Errorf("doctor advises no rebuild in %+v", w)
		}
	}
}
