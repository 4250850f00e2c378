package machine

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// adviseEvery is the pause between two looks for a sign of trouble, and diagnoseEvery between two diagnoses while
	// there is one.
	adviseEvery, diagnoseEvery = time.Second, 5 * time.Second
	// repeatEvery is the interval between log lines with the same advice, and between diagnoses without such a sign.
	repeatEvery = time.Minute
)

// Findings returns what `ashlar doctor` would print on this machine, with commands for the reader of the server's log.
// It also returns the facts behind them. While a leader responds, no disk is woken.
func (m *Machine) Findings(ctx context.Context) (found []*pb.Finding, facts diagnosis.Facts) {
	facts, ofCluster := m.collectFacts(ctx, func(ctx context.Context, c *client.Client, stale bool) ([]*pb.Finding, error) {
		answer, err := admin.New(c).Findings(ctx, stale)
		return answer.GetFindings(), err
	})
	for _, f := range diagnosis.Diagnose(facts).Merge(ofCluster) {
		found = append(found, facts.Place.Complete(f))
	}
	return found, facts
}

type findingsReader = func(ctx context.Context, c *client.Client, stale bool) ([]*pb.Finding, error)

func readNoFindings(context.Context, *client.Client, bool) ([]*pb.Finding, error) { return nil, nil }

func (m *Machine) collectFacts(ctx context.Context, read findingsReader) (facts diagnosis.Facts, ofCluster []*pb.Finding) {
	if isClosed(m.connected) {
		r := diagnosis.ReadCluster(ctx, m.client, read)
		facts.Status, facts.IsCurrent, ofCluster = r.Status, r.IsCurrent, r.Value
	}
	facts.Machine, _ = m.Facts(ctx, !facts.IsCurrent)
	facts.ProbeLinks(ctx)
	return facts, ofCluster
}

// keepAdvising logs the causes of trouble with their steps, until ctx is done.
func (m *Machine) keepAdvising(ctx context.Context) {
	said := map[string]time.Time{}
	led, looked := time.Now(), time.Now().Add(-diagnoseEvery)
	for sleep.For(ctx, adviseEvery) {
		if group := m.findGroup(); isClosed(m.ready) && (group == nil || group.LeaderID != "") {
			led = time.Now()
		}
		pause := repeatEvery
		if m.hasTrouble() || time.Since(led) > quietWait {
			pause = diagnoseEvery
		}
		if time.Since(looked) >= pause && !m.isSettingUp() {
			facts, _ := m.collectFacts(ctx, readNoFindings)
			if ctx.Err() == nil {
				said = m.logCauses(ctx, diagnosis.Diagnose(facts).Complete(facts.Place).Causes, said)
			}
			looked = time.Now()
		}
	}
}

func (m *Machine) hasTrouble() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.troubles) > 0
}

// isSettingUp reports whether the start is still creating a cluster, or doing a recovery that the operator has asked for.
func (m *Machine) isSettingUp() bool {
	return m.disks.Record().Cluster.IsZero() || !isClosed(m.connected) && (m.cfg.Restore.From != "" || len(m.cfg.Lost) > 0)
}

// logCauses logs the causes that are new or due again. It returns when each was logged last.
func (m *Machine) logCauses(ctx context.Context, causes []*pb.Finding, before map[string]time.Time) map[string]time.Time {
	said := map[string]time.Time{}
	// The start logs by itself what it waits for.
	for _, f := range slices.DeleteFunc(causes, advice.ServerWaits.Is) {
		key := f.GetCode() + f.GetSubject() + f.GetNext()
		said[key] = before[key]
		if time.Since(said[key]) < repeatEvery {
			continue
		}
		said[key] = time.Now()
		level := slog.LevelWarn
		if f.GetSeverity() == pb.Finding_CRITICAL || m.hasTrouble() {
			level = slog.LevelError
		}
		m.log.Log(ctx, level, f.GetWhat(), "code", f.GetCode(), "evidence", strings.Join(f.GetEvidence(), "; "), "next", f.GetNext())
	}
	return said
}
