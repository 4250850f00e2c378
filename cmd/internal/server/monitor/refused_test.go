package monitor

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
)

func TestARefusedFirstStartIsRemembered(t *testing.T) {
	memory := filepath.Join(t.TempDir(), "servers")
	s := Start{Folders: []string{t.TempDir()}, BasePort: 7400, Place: advice.Place{ServerArgs: []string{"server", "refused"}}}
	s.InspectFailed(t.Context(), memory, disks.ErrInUse)
	if len(ListRefused(memory)) > 0 {
		t.Error("a second server on the same folders is remembered")
	}

	s.InspectFailed(t.Context(), memory, errors.New("the port is in use"))
	m := FindServer(ListRefused(memory)[0].Folders, memory).InspectServer(t.Context())
	causes := diagnosis.Diagnose(diagnosis.Facts{Machine: m}).Complete(m.Place).Causes
	if len(causes) != 1 || !slices.Contains(causes[0].GetEvidence(), "the port is in use") || causes[0].GetSteps()[0].GetCommand() != "" {
		t.Errorf("the causes are %v", causes)
	}

	NewRecord(s).SaveServer(memory, protocol.ID{1})
	if len(ListRefused(memory)) > 0 {
		t.Error("it outlasts a start that runs")
	}
}

func TestOnlyAServiceKeepsItsRefusedStart(t *testing.T) {
	for _, unit := range []*advice.Unit{nil, {}} {
		memory, long := t.TempDir(), time.Now().Add(-2*forgetAfter)
		Start{Folders: []string{t.TempDir()}, Place: advice.Place{Unit: unit}}.InspectFailed(t.Context(), memory, errors.New("refused"))
		if err := os.Chtimes(filepath.Join(memory, refusedFile), long, long); err != nil {
			t.Fatal(err)
		}
		if isKept := len(ListRefused(memory)) > 0; isKept != (unit != nil) {
			t.Errorf("with the unit %v, it is kept: %v", unit, isKept)
		}
	}
}
