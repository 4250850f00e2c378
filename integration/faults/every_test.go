//go:build scenarios

package faults_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/faults"
	"github.com/ashlar/ashlar/integration/inorder"
	"github.com/ashlar/ashlar/integration/tier"
)

// diskSize is large enough for the load, and small enough to be filled quickly.
const diskSize = 256 << 20

// smallDisks gives one blockserver and one metaserver a disk that can be filled.
var smallDisks = map[string]int64{"block-2": diskSize, "meta-2": diskSize}

// TestMissing prints which faults cannot be caused on this system.
func TestMissing(t *testing.T) {
	tier.Need(t, tier.Full)
	for _, what := range faults.Missing() {
		t.Logf("not on this machine: %s", what)
	}
}

// TestEveryFault causes each fault that no other test of this package names, alone and for some seconds under load. No
// read may return wrong data. After healing, all metaservers must have the same state, and everything that was
// acknowledged must be there.
func TestEveryFault(t *testing.T) {
	tier.Need(t, tier.Full)
	caused := findNamedFaults(t)
	for name, cfg := range inorder.Of(map[string]cluster.Config{
		"machines": {Machines: true, Disks: smallDisks, MetaFlags: []string{faults.TrailingLogs}},
		"proxied":  {Proxied: true},
	}) {
		t.Run(name, func(t *testing.T) {
			b := newBed(t, cfg)
			for _, f := range b.faults {
				if caused[f.Name()] {
					continue
				}
				caused[f.Name()] = true
				if !t.Run(f.Name(), func(t *testing.T) {
					b.runFault(t, f, func(t *testing.T) { b.letTimePass(t, 5*time.Second) })
				}) {
					return
				}
			}
			b.load.stopAndCheck(b.ctx)
		})
	}
}

// findNamedFaults returns the faults that tests pass to withFault, which makes the same checks. It reads their source,
// because a list would still have a fault whose test is gone.
func findNamedFaults(t *testing.T) map[string]bool {
	files, err := filepath.Glob("*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	call := regexp.MustCompile(`(?m)^\s*b\.withFault\(t, "([^"]+)"`)
	named := map[string]bool{}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range call.FindAllSubmatch(source, -1) {
			named[string(match[1])] = true
		}
	}
	return named
}
