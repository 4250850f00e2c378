package server

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// findings returns the current findings, also without a quorum, and while the start waits for its disks. Unless
// isComplete is set, no leader has responded, so a finding that is absent has not necessarily ended.
func (s *runningServer) findings(ctx context.Context) (found []*pb.Finding, isComplete bool) {
	found, facts := s.diagnose(ctx)
	return found, facts.IsFromLeader()
}

func (s *runningServer) diagnose(ctx context.Context) (found []*pb.Finding, facts diagnosis.Facts) {
	if m := s.opened.Load(); m != nil {
		facts, found = m.Monitor().Collect(ctx)
	} else {
		facts.Machine = s.record.InspectStarting(ctx, &s.folders)
	}
	s.completeFacts(&facts.Machine)
	return facts.ListFindings(found), facts
}

// completeFacts adds what the machine's monitor does not know.
func (s *runningServer) completeFacts(m *diagnosis.Machine) {
	m.Undelivered = s.cfg.Notifier.Failures()
	m.Move = s.describeMove()
}

// Failure is the error of a server that has a store, and has ended by itself.
type Failure struct {
	error
	// Findings are what `ashlar doctor` would say about its folders.
	Findings []*pb.Finding
}

// Unwrap returns the error that has ended the server.
func (f *Failure) Unwrap() error { return f.error }

// Causes returns the findings that say more than the error does.
func (f *Failure) Causes() (causes []*pb.Finding) {
	repeats := func(line string) bool { return strings.Contains(line, protocol.AsError(f.error).Detail) }
	for _, found := range f.Findings {
		if !advice.ServerStopped.Is(found) && !advice.ServerIsClone.Is(found) {
			short := proto.CloneOf(found)
			short.Evidence = slices.DeleteFunc(short.Evidence, repeats)
			causes = append(causes, short)
		}
	}
	return causes
}

func (s *runningServer) explainFailure(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	facts := diagnosis.Facts{Machine: s.cfg.Machine.InspectFailed(ctx, err)}
	if found := diagnosis.Diagnose(facts).Complete(facts.Place).Causes; len(found) > 0 {
		s.reportExit(ctx, facts.Machine, found)
		return &Failure{err, found}
	}
	return err
}
