package findings

import (
	"fmt"
	"maps"
	"slices"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// linkSymptoms leaves one finding for each cause, and makes the others its symptoms.
func (j *judge) linkSymptoms() {
	j.link(j.find(advice.OnlyReads, advice.NoLeader), advice.MetaserverSilent, advice.NoSpareMetaserver, advice.BlocksAtRisk)
	j.link(j.find(advice.MetadataFull), advice.MetaserverFull)
	j.link(j.find(advice.BackupOld, advice.BackupMissing), advice.BackupHoldsGarbage)
	if j.leads {
		j.judgeSilentPlaces()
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
	j.link(j.find(advice.BlockserverUnreachable), advice.BlocksAtRisk, advice.StripesDegraded)
	for _, f := range j.out {
		if advice.IsAny(f, advice.BlockserverSilent, advice.MetaserverSilent, advice.DiskFailed, advice.BlocksAtRisk) {
			j.link(f, advice.MirrorBehind)
		}
	}
}

// judgeSilentPlaces adds a finding for each zone of several machines, and each other machine with several servers, in which
// all servers are silent.
func (j *judge) judgeSilentPlaces() {
	silent, isUp := map[string][]silentServer{}, map[string]bool{}
	note := func(host string, isSilent bool, s silentServer) {
		if !isSilent || s.hasResponded() {
			isUp[host] = true
		} else if j.findAbout(s.subject, advice.MetaserverSilent, advice.BlockserverSilent) != nil {
			silent[host] = append(silent[host], s)
		}
	}
	hostsOf := map[string][]string{}
	for _, m := range j.Status.GetMembers() {
		note(hostOfMember(m), m.GetSilent(), j.describeSilentMember(m))
		hostsOf[m.GetZone()] = append(hostsOf[m.GetZone()], hostOfMember(m))
	}
	for _, n := range j.nodes {
		b := n.GetNode()
		note(j.hostOf(b), !b.GetReachable(), j.describeSilentNode(n))
		hostsOf[b.GetZone()] = append(hostsOf[b.GetZone()], j.hostOf(b))
	}
	for _, zone := range slices.Sorted(maps.Keys(hostsOf)) {
		hosts := slices.Compact(slices.Sorted(slices.Values(hostsOf[zone])))
		hasSurvivor := slices.ContainsFunc(hosts, func(host string) bool { return isUp[host] })
		hosts = slices.DeleteFunc(hosts, func(host string) bool { return silent[host] == nil })
		if zone == "" || hasSurvivor || len(hosts) < 2 {
			continue
		}
		var servers []silentServer
		for _, host := range hosts {
			servers = append(servers, silent[host]...)
			delete(silent, host)
		}
		name := fmt.Sprintf("zone %s, with the machines %s,", protocol.Quote(zone), listSome(hosts))
		shared := advice.Read("check what the machines of zone " + protocol.Quote(zone) + " share: power, switch and uplink")
		j.addSilentPlace(advice.ZoneSilent, "zone "+zone, name, servers, shared)
	}
	for _, host := range slices.Sorted(maps.Keys(silent)) {
		if !isUp[host] && len(silent[host]) > 1 {
			j.addSilentPlace(advice.MachineSilent, "machine "+host, "machine "+host, silent[host])
		}
	}
}

// addSilentPlace makes the findings of the servers the symptoms of a new one.
func (j *judge) addSilentPlace(kind *advice.Kind, subject, name string, servers []silentServer, first ...advice.Step) {
	r := remedy{likely: first}
	isHere := map[string]bool{}
	for _, s := range servers {
		r.merge(j.chooseRemedy(s))
		isHere[s.subject] = true
	}
	what, evidence := j.describeSilence(servers[0])
	f := kind.New(subject, name+" "+what, r.all()...)
	f.Evidence = evidence
	isSymptom := func(g *pb.Finding) bool { return isHere[g.GetSubject()] }
	j.linkIf(f, isSymptom)
	j.out = slices.Insert(j.out, slices.IndexFunc(j.out, isSymptom), f)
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
