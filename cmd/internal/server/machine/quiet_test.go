package machine

import (
	"log/slog"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/lostlines"
	"github.com/ashlar/ashlar/cmd/internal/server/systemd"
)

type lossyHandler struct{ slog.Handler }

func (lossyHandler) Lost() uint64 { return 7 }

func (h lossyHandler) WithAttrs([]slog.Attr) slog.Handler { return h }

func TestRolesSeeLostLinesUnderSystemd(t *testing.T) {
	m := &Machine{log: new(systemd.Service).Logger(slog.New(lossyHandler{slog.DiscardHandler}))}
	if lost := lostlines.Count(m.roleLogger(&disks.Disk{ID: "a"}).Handler()); lost != 7 {
		t.Errorf("a role sees %d lost lines, not 7", lost)
	}
}
