package monitor

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
)

func TestAFailedStartEndsWithTheSettingsOfItsUnit(t *testing.T) {
	settings := filepath.Join(t.TempDir(), "blockserver.env")
	if err := os.WriteFile(settings, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	r := Record{Start: Start{Place: advice.Place{Unit: &advice.Unit{EnvironmentFile: settings}}}, saved: time.Now().Add(time.Minute)}
	if r.isAbandoned() {
		t.Error("a start with the present settings is forgotten")
	}
	r.saved = time.Now().Add(-time.Minute)
	if !r.isAbandoned() {
		t.Error("a start with former settings is reported")
	}
	r.HasServed = true
	if r.isAbandoned() {
		t.Error("a member is forgotten")
	}
}
