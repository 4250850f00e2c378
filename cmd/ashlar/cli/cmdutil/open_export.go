package cmdutil

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// OpenExport opens the export in a folder or at a URL for reading. The caller must close files.
func (f *TargetFlags) OpenExport(ctx context.Context, a *app.App, arg string) (r *export.Reader, files io.Closer, err error) {
	t, keys, err := f.Open(a, arg)
	if protocol.KindOf(err) == protocol.Disk && isNoFolder(arg) {
		return nil, nil, suggestFolder(protocol.Errorf(protocol.NotFound, "there is no folder %s", protocol.Quote(arg)), arg,
			"check the path, and that the disk is mounted")
	} else if err != nil {
		return nil, nil, err
	}
	if r, err = export.Open(ctx, t, keys); err != nil {
		if _ = t.Close(); errors.Is(err, export.ErrNoExport) {
			err = suggestFolder(err, arg, "an export has the hidden folder .ashlar at its top, which a copy must include")
		}
		return nil, nil, err
	}
	if damage := r.ManifestDamage(); damage != nil {
		a.Screen.Notef("warning: %s", text.SafeName(damage.Error()))
	}
	return r, t, nil
}

func isNoFolder(arg string) bool {
	info, err := os.Stat(arg)
	return !target.IsURL(arg) && (err == nil && !info.IsDir() || errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR))
}

// suggestFolder adds a hint to err: the export that arg has narrowly missed, or else the given one.
func suggestFolder(err error, arg, hint string) error {
	if dir, pathErr := filepath.Abs(arg); pathErr == nil && !target.IsURL(arg) {
		if found := export.FindNearby(dir); found != "" {
			hint = fmt.Sprintf("the folder %q has an export; `ashlar import` and `ashlar heal` take a bucket as a separate argument", found)
		}
	}
	return app.WithHint(err, hint)
}
