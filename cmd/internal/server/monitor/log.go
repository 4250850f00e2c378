package monitor

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// lookEvery is the pause between two looks for a sign of trouble.
	lookEvery = time.Second
	// diagnoseEvery is the pause between two diagnoses while there is such a sign.
	diagnoseEvery = 5 * time.Second
	// repeatEvery is the pause between two diagnoses without one, and between log lines with the same advice.
	repeatEvery = time.Minute
	// diagnoseRoleEvery is the pause between two diagnoses of a single role, which has no such signs.
	diagnoseRoleEvery = 30 * time.Second
	// padEvery is the pause between two diagnoses with large packets while all is well. Distant sites pay for those.
	padEvery = 10 * time.Minute
	// normalElection is how long the lack of a leader is no sign of trouble.
	normalElection = 5 * time.Second
)

// KeepLogging logs the causes of trouble with their steps, until ctx is done. It may then still wait for a disk.
func (m *Monitor) KeepLogging(ctx context.Context) {
	var logged map[string]time.Time
	var lastPadded time.Time
	lastLed := time.Now()
	lastDiagnosed := time.Now().Add(-diagnoseEvery)
	for sleep.ToTick(ctx, lookEvery) {
		group := m.server.FindGroup()
		state := m.server.ReadState()
		lacksLeader := group != nil && group.LeaderID == ""
		if state.IsReady && !lacksLeader {
			lastLed = time.Now()
		}
		pause := repeatEvery
		switch {
		case state.Record.Role != "":
			pause = diagnoseRoleEvery
		case state.HasTrouble, time.Since(lastLed) > normalElection:
			pause = diagnoseEvery
		}
		if state.IsSettingUp || time.Since(lastDiagnosed) < pause {
			continue
		}
		reading := ctx
		if isWell := pause != diagnoseEvery && len(logged) == 0; isWell && time.Since(lastPadded) < padEvery {
			reading = mtuprobe.WithoutPadding(ctx)
		} else {
			lastPadded = time.Now()
		}
		causes := m.diagnose(ctx, m.read(reading, false))
		if ctx.Err() != nil {
			return
		}
		logged = m.logCauses(ctx, causes, logged)
		lastDiagnosed = time.Now()
	}
}

// logCauses logs the causes that are new or due again. before and the result say when each was logged last.
func (m *Monitor) logCauses(ctx context.Context, causes []*pb.Finding, before map[string]time.Time) map[string]time.Time {
	logged := map[string]time.Time{}
	for _, f := range causes {
		if advice.ServerWaits.Is(f) {
			continue // the start logs by itself what it waits for
		}
		key := f.GetCode() + f.GetSubject() + f.GetNext()
		if time.Since(before[key]) < repeatEvery {
			logged[key] = before[key]
			continue
		}
		logged[key] = time.Now()
		level := slog.LevelWarn
		if f.GetSeverity() == pb.Finding_CRITICAL || m.server.ReadState().HasTrouble {
			level = slog.LevelError
		}
		m.log.Log(ctx, level, f.GetWhat(), "code", f.GetCode(), "evidence", strings.Join(f.GetEvidence(), "; "), "next", f.GetNext())
	}
	return logged
}
