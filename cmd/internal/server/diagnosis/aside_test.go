package diagnosis

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/server/aside"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestDeletingWhatWasSetAsideIsAdvisedOnlyIfNothingNeedsIt(t *testing.T) {
	const deletes = "rm -r -- /a/old"
	fill := func(f *Facts) { f.Status.Nodes[0].Full = true }
	for name, c := range map[string]struct {
		kind      aside.Kind
		change    func(*Facts)
		want      string
		isWarning bool
	}{
		"all is well":              {kind: aside.Blocks, change: func(*Facts) {}, want: deletes},
		"no response":              {kind: aside.Blocks, change: func(f *Facts) { f.Status = nil }, want: "keep it"},
		"a stale status":           {kind: aside.DamagedFiles, change: func(f *Facts) { f.IsCurrent = false }, want: "keep it"},
		"after a recovery":         {kind: aside.DamagedFiles, change: func(f *Facts) { f.Status.PausedClasses = 1 << 3 }, want: "checked your objects"},
		"unreadable blocks":        {kind: aside.Blocks, change: func(f *Facts) { f.Status.UnreadableBlocks = 1 }, want: "heal --from-disk /a/old"},
		"blocks lack copies":       {kind: aside.Blocks, change: func(f *Facts) { f.Status.AtRiskBlocks = 1 }, want: "keep it"},
		"the copies lack space":    {kind: aside.Blocks, change: func(f *Facts) { fill(f); f.Status.AtRiskBlocks = 1 }, want: deletes, isWarning: true},
		"full, and unreadable":     {kind: aside.Blocks, change: func(f *Facts) { fill(f); f.Status.UnreadableBlocks = 1 }, want: "keep it", isWarning: true},
		"an inventory is due":      {kind: aside.Blocks, change: func(f *Facts) { f.Status.Nodes[0].Suspect = true }, want: "keep it"},
		"a new leader":             {kind: aside.Blocks, change: func(f *Facts) { f.Status.Nodes[0].Answered = false }, want: "keep it"},
		"the leader still counts":  {kind: aside.Blocks, change: func(f *Facts) { f.Status.AtRiskAtMost = true }, want: "keep it"},
		"a silent metaserver":      {kind: aside.DamagedFiles, change: func(f *Facts) { f.Status.Members[1].Silent = true }, want: "keep it"},
		"metadata of another past": {kind: aside.Metadata, change: func(*Facts) {}, want: "miss none"},
	} {
		f := Facts{IsCurrent: true, Status: &pb.ClusterStatus{Members: []*pb.MetaMember{{Leader: true}, {}}, Nodes: []*pb.BlockNode{{Node: 1, Reachable: true, Answered: true}}}}
		f.Disks = []Disk{{Path: "/a", Node: 1}}
		f.SetAside = []aside.Item{{Path: "/a/old", Kind: c.kind, Size: aside.Size{Bytes: 3 << 30, IsPartial: true}}}
		c.change(&f)
		got := f.JudgeSetAside()[0]
		isRight := strings.Contains(got.GetNext(), c.want) && strings.Contains(got.GetNext(), "rm ") == (c.want == deletes)
		if !isRight || (got.GetSeverity() == pb.Finding_WARNING) != c.isWarning || !strings.Contains(got.GetWhat(), "at least 3.0 GiB") {
			t.Errorf("%s: %v", name, got)
		}
	}
}
