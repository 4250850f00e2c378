package findings

import (
	"slices"

	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

// linkSymptoms leaves one finding for each cause, and makes the others its symptoms.
func (j *judge) linkSymptoms() {
	j.link(j.find(advice.OnlyReads, advice.NoLeader), advice.MetaserverSilent, advice.NoSpareMetaserver, advice.BlocksAtRisk)
	j.link(j.find(advice.MetadataFull), advice.MetaserverFull)
	if j.leads {
		j.judgeSilentMachines()
	}
	// With `ashlar server`, a disk that fails takes its metaserver with it.
	for _, n := range j.silentNodes() {
		for _, m := range j.Status.GetMembers() {
			if m.GetSilent() && j.running[m.GetMachine()] && m.GetMachine() == j.machineOf(n.GetNode()) {
				j.linkIf(j.findAbout(nodeSubject(n.GetNode()), advice.BlockserverSilent), isAbout(memberSubject(m)))
			}
		}
	}
	for _, f := range j.out {
		switch {
		case advice.IsAny(f, advice.BlockserverSilent, advice.MetaserverSilent):
			// All else that is known of this server is out of date.
			j.linkIf(f, isAbout(f.GetSubject()))
		case advice.ClockWrong.Is(f):
			j.linkIf(f, func(g *pb.Finding) bool { return advice.ClockWrong.Is(g) && g.GetNext() == f.GetNext() })
		}
	}
	for _, m := range j.Status.GetMembers() {
		if m.GetVoter() && m.GetSilent() {
			j.link(j.findAbout(memberSubject(m), advice.MetaserverSilent), advice.NoSpareMetaserver)
		}
	}
	// Unless silence causes it, the lack of a write quorum names its cause itself.
	j.link(j.find(advice.NoWriteQuorum), j.writesCause...)
	for _, n := range slices.Concat(j.silentNodes(), j.brokenNodes()) {
		cause := j.findAbout(nodeSubject(n.GetNode()), advice.BlockserverSilent, advice.DiskFailed)
		j.link(cause, advice.BlocksUnreadable, advice.BlocksAtRisk, advice.StripesDegraded)
		if j.writesCause == nil {
			j.link(cause, advice.NoWriteQuorum)
		}
	}
	j.link(j.find(advice.TooFewBlockservers), advice.BlocksAtRisk)
}

// judgeSilentMachines adds a finding for each machine that has several servers, all of them silent.
func (j *judge) judgeSilentMachines() {
	var hosts []string
	silent, isUp := map[string][]silentServer{}, map[string]bool{}
	note := func(host string, isSilent bool, s silentServer) {
		if !isSilent || s.hasResponded() {
			isUp[host] = true
		} else if j.findAbout(s.subject, advice.MetaserverSilent, advice.BlockserverSilent) != nil {
			hosts, silent[host] = append(hosts, host), append(silent[host], s)
		}
	}
	for _, m := range j.Status.GetMembers() {
		note(hostOfMember(m), m.GetSilent(), j.describeSilentMember(m))
	}
	for _, n := range j.nodes {
		note(j.hostOf(n.GetNode()), !n.GetNode().GetReachable(), j.describeSilentNode(n))
	}
	slices.Sort(hosts)
	for _, host := range slices.Compact(hosts) {
		servers := silent[host]
		if isUp[host] || len(servers) < 2 {
			continue
		}
		var r remedy
		for _, s := range servers {
			r.merge(j.chooseRemedy(s))
		}
		what, evidence := j.describeSilence(servers[0])
		f := advice.MachineSilent.New("machine "+host, "machine "+host+" "+what, r.all()...)
		f.Evidence = evidence
		isOnHost := func(g *pb.Finding) bool {
			return slices.ContainsFunc(servers, func(s silentServer) bool { return s.subject == g.GetSubject() })
		}
		j.linkIf(f, isOnHost)
		j.out = slices.Insert(j.out, slices.IndexFunc(j.out, isOnHost), f)
	}
}

func isAbout(subject string) func(*pb.Finding) bool {
	return func(f *pb.Finding) bool { return f.GetSubject() == subject }
}

// find returns the first finding of these kinds that is about the whole store, or nil.
func (j *judge) find(kinds ...*advice.Kind) *pb.Finding { return j.findAbout("", kinds...) }

func (j *judge) findAbout(subject string, kinds ...*advice.Kind) *pb.Finding {
	for _, f := range j.out {
		if f.GetSubject() == subject && advice.IsAny(f, kinds...) {
			return f
		}
	}
	return nil
}

func (j *judge) link(cause *pb.Finding, symptoms ...*advice.Kind) {
	j.linkIf(cause, func(f *pb.Finding) bool { return advice.IsAny(f, symptoms...) })
}

// linkIf gives a cause to the problems that have none yet. It does nothing if cause is nil.
func (j *judge) linkIf(cause *pb.Finding, isSymptom func(*pb.Finding) bool) {
	if cause.GetCause() != "" {
		cause = j.out[slices.IndexFunc(j.out, func(f *pb.Finding) bool { return advice.KeyOf(f) == cause.GetCause() })]
	}
	for _, f := range j.out {
		isFree := f != cause && f.GetCause() == "" && f.GetSeverity() != pb.Finding_NOTE
		if cause != nil && isFree && isSymptom(f) {
			advice.AddSymptom(cause, f)
		}
	}
}
