//go:build scenarios

package server

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/health/advice"
)

// pasteFirstAdvice runs the commands of doctor's first finding, if that has this code.
func pasteFirstAdvice(m *Machine, code string) (isWell bool) {
	var report struct {
		Findings []struct {
			Code  string
			Steps []advice.Step
		}
	}
	text, failure := m.Try("doctor", "-o", "json")
	if json.Unmarshal([]byte(text), &report) != nil || len(report.Findings) == 0 || report.Findings[0].Code != code {
		return failure == nil
	}
	for _, step := range report.Findings[0].Steps {
		if step.Action == advice.ActionRun {
			words := append(slices.Clone(m.enter), "sh", "-c", step.Command)
			cmd := exec.Command(words[0], words[1:]...)
			cmd.Env = m.Env
			out, err := cmd.CombinedOutput()
			m.t.Logf("%s: %s: %v", step.Command, out, err)
		}
	}
	return false
}

func TestDoctorBringsBackAnOriginalWhoseCloneStartedFirst(t *testing.T) {
	tier.Need(t, tier.Release)
	all := newMachines(t, "one", "two", "three", "clone")
	t.Parallel()
	one, original, clone := all[0], all[2], all[3]
	one.Start("disk", "--listen", one.Address)
	for _, m := range all[1:3] {
		m.Start(append([]string{"disk", "--listen", m.Address}, one.JoinWords()...)...)
	}
	awaitStatus(one, "three machines vote", func(s status) bool { return s.voters() == 3 })
	original.Stop()
	must(t, os.CopyFS(filepath.Join(clone.Dir, "disk"), os.DirFS(filepath.Join(original.Dir, "disk"))))
	clone.Start("disk", "--listen", clone.Address)
	wait.Until(t, "the clone has taken the place", func() bool { return strings.Contains(one.Run("member", "list"), clone.Address) })
	expect(t, original.Refused("disk", "--listen", original.Address), " a copy")
	awaitFinding(original, "server-is-clone")

	clone.Stop()
	pasteFirstAdvice(original, "server-is-clone")
	original.Start("disk", "--listen", original.Address)
	if !wait.For(func() bool { return pasteFirstAdvice(one, "metaserver-left-behind") }) {
		t.Fatal(one.Try("doctor"))
	}
	expect(t, one.Run("member", "list"), original.Address)
}
