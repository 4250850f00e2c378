package diagnosis

import (
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/health/advice"
)

func TestAMetaserverKeepsItsDiskUntilItHasAToken(t *testing.T) {
	for peer, want := range map[LinkState][]string{
		Open:    {"check-disk ", "start-server ", "run ashlar token create --role meta", "stop-server ", "insert-disk ", "start-server "},
		Refused: {"check-disk ", "start-server ", "run rm /record.json"},
	} {
		var f Facts
		f.Role, f.Record = Metaserver, "/record.json"
		f.Disks = []Disk{{Path: "/d", Member: "m1", Fault: Missing}}
		f.Links = []Link{{Machine: "h2", Address: "h2:7400", State: peer}, {Machine: "h3", Address: "h3:7400", State: Refused}}
		var got []string
		for _, step := range advice.StepsOf(Diagnose(f).Causes[0]) {
			got = append(got, string(step.Action)+" "+step.Command)
		}
		if !slices.Equal(got, want) {
			t.Errorf("with a link in the state %v, the steps are %q", peer, got)
		}
	}
}

func TestAServerThatReachesNoMetaserverLearnsOfTheirReplacement(t *testing.T) {
	for peer, want := range map[LinkState]bool{Open: false, Refused: true} {
		var f Facts
		f.Role, f.IsRunning = Blockserver, true
		f.Links = []Link{{Machine: "h2", Address: "h2:7400", State: peer}, {Machine: "h3", Address: "h3:7400", State: Refused}}
		got := false
		for _, cause := range Diagnose(f).Causes {
			got = got || slices.ContainsFunc(advice.StepsOf(cause), func(s advice.Step) bool { return strings.Contains(s.Text, "all replaced") })
		}
		if got != want {
			t.Errorf("with a link in the state %v, the advice is given: %v", peer, got)
		}
	}
}
