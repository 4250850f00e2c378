//go:build scenarios

package access

import (
	"io"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestEmptyFilter: an empty filter is refused. It usually comes from a variable that is
// not set, and must not list everything.
func TestEmptyFilter(t *testing.T) {
	for _, flag := range []string{"--object", "--hash", "--since", "--until", "--who"} {
		cmd := AuditCommand(app.New(app.Config{Out: io.Discard, Err: io.Discard, Env: func(string) (string, bool) { return "", false }}))
		cmd.SetArgs([]string{flag, ""})
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		if err := cmd.ExecuteContext(t.Context()); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%s: %v", flag, err)
		}
	}
}

// TestAuditColumns: the columns line up whatever the kind is. A cell that is too long moves the lines after it too.
func TestAuditColumns(t *testing.T) {
	var out strings.Builder
	table := newAuditTable(&terminal.Screen{Out: &out})
	for _, kind := range report.AuditKinds() {
		table.Print("1.9", "2026-11-24 22:28:45", kind, "leader", "about")
	}
	table.Print("1.1234567890123", "2026-11-24 22:28:45", "reap", "leader", "about")
	table.Print("1.9", "2026-11-24 22:28:45", "reap", "leader", "about")
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	head, last := strings.Index(lines[0], "ABOUT"), strings.Index(lines[len(lines)-1], "about")
	for _, line := range lines[1 : len(lines)-2] {
		if strings.Index(line, "about") != head {
			t.Errorf("%q does not line up with %q", line, lines[0])
		}
	}
	if at := strings.Index(lines[len(lines)-2], "about"); at <= head || at != last {
		t.Errorf("after a long version, the columns are at %d and %d, and before at %d", at, last, head)
	}
}

// TestAuditNamesTheSender: a gateway is never shown as the sender.
func TestAuditNamesTheSender(t *testing.T) {
	client := []byte{10, 0, 0, 77}
	for want, row := range map[string]*pb.AuditRow{
		"with the key ID (laptop); from 10.0.0.77 via 10.0.0.7":          {ByKey: "GATEWAY", ForKey: "ID", ByKeyName: "laptop", ClientFrom: client},
		"with the key ID; via a gateway at 10.0.0.7":                     {ForKey: "ID"},
		"with the local key one; from 10.0.0.77 via 10.0.0.7":            {ByKey: "GATEWAY", ForLocalKey: "one", ClientFrom: client},
		`with the local key "ID (laptop)"; from 10.0.0.77 via 10.0.0.7`:  {ByKey: "GATEWAY", ForLocalKey: "ID (laptop)", ClientFrom: client},
		"without a key; from 10.0.0.77 via 10.0.0.7":                     {ByKey: "GATEWAY", ForAnonymous: true, ClientFrom: client},
		"with the key ID; with the certificate admin/eve; from 10.0.0.7": {ByKey: "ID"},
	} {
		row.ByCertificate, row.From = "admin/eve", []byte{10, 0, 0, 7}
		if got := report.AuditOf(row).Subject(); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
