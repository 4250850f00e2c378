//go:build scenarios

package role

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/internal/disk/mount"
)

// An operator restores a backup beside the dead disk, and mistypes the recovery key.
func TestStartOnEmptyFoldersReportsItsError(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	p := &Process{cfg: Config{Start: monitor.Start{Role: diagnosis.Metaserver, Folders: []string{dir}}, Logger: slog.New(slog.DiscardHandler)}}
	p.record.Mounts = map[string]mount.Place{dir: {Point: dir}}
	if p.findAbsentMount() != dir {
		t.Fatal("the disk is not missed")
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	wrongKey := errors.New("wrong key")
	if err := p.ServeOnDisks(ctx, true, func() error { return wrongKey }); !errors.Is(err, wrongKey) {
		t.Errorf("ServeOnDisks returns %v", err)
	}
}
