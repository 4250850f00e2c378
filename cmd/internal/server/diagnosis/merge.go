package diagnosis

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Merge returns the causes with the cluster's findings, the worst first. A finding that a cause explains becomes its
// symptom, because scripts look for its code. But it loses its steps, which had to guess the cause.
func (d Diagnosis) Merge(cluster []*pb.Finding) []*pb.Finding {
	// causes has the cause of each explained finding, by the key of that finding.
	causes := map[string]*pb.Finding{}
	for _, f := range cluster {
		if cause := d.findCause(f); cause != nil {
			causes[advice.KeyOf(f)] = cause
			if strings.HasPrefix(f.GetCause(), advice.MachineSilent.Code()) {
				causes[f.GetCause()] = cause
			}
		}
	}
	all := slices.Clone(d.Causes)
	for _, f := range cluster {
		f = proto.CloneOf(f)
		cause := causes[advice.KeyOf(f)]
		if inherited := causes[f.GetCause()]; cause == nil && inherited != nil {
			f.Cause = ""
			// Another server may have a cause of its own.
			if f.GetSubject() == "" {
				cause = inherited
			}
		}
		isRefuted := d.doubtsOutage && advice.IsAny(f, advice.NoWriteQuorum, advice.BlocksUnreadable)
		switch {
		case cause == nil:
			all = append(all, f)
		case !isRefuted && !advice.MachineSilent.Is(f):
			all = append(all, d.makeSymptom(f, cause))
		}
	}
	// Whatever this machine has found is the place to begin.
	if len(d.Causes) > 0 && slices.ContainsFunc(all, advice.NoWriteQuorum.Is) {
		d.Causes[0].Severity = pb.Finding_CRITICAL
	}
	advice.Sort(all)
	return all
}

func (d Diagnosis) makeSymptom(f, cause *pb.Finding) *pb.Finding {
	if d.doubtsOutage {
		f.Severity = max(f.GetSeverity(), pb.Finding_WARNING)
	}
	// Its steps list the objects, and repair them from an export.
	if !advice.BlocksUnreadable.Is(f) {
		advice.SetSteps(f, advice.Wait("this ends with its cause, which is listed first"))
	}
	advice.AddSymptom(cause, f)
	return f
}

// findCause returns the cause that explains a finding of the cluster, or nil.
func (d Diagnosis) findCause(f *pb.Finding) *pb.Finding {
	isAboutServer := f.GetCause() != "" || advice.IsAny(f, advice.BlockserverSilent, advice.MetaserverSilent, advice.DiskFailed)
	needsRebuild := advice.NotServing.Is(f) && slices.ContainsFunc(d.Causes, advice.NeedsRebuild.Is)
	switch {
	case len(d.Causes) == 0:
		return nil
	case needsRebuild, advice.IsAny(f, advice.NoLeader, advice.OnlyReads, advice.NotTheLeader):
		return d.Causes[0]
	case isAboutServer:
		return d.findByKey(d.explained[f.GetSubject()])
	}
	return nil
}

func (d Diagnosis) findByKey(key string) *pb.Finding {
	return first(d.Causes, func(f *pb.Finding) bool { return advice.KeyOf(f) == key })
}

// ListFindings returns what `ashlar doctor` would print beside a running server, with commands for the reader of its log.
func (f Facts) ListFindings(ofCluster []*pb.Finding) []*pb.Finding {
	others := slices.Concat(ofCluster, f.JudgeOthers())
	// The cluster's findings may be about another single role on this machine, so they do not get the unit of this one.
	if !f.isSingleRole() {
		for i, other := range others {
			others[i] = f.Place.Complete(other)
		}
	}
	return Diagnose(f).Complete(f.Place).Merge(others)
}
