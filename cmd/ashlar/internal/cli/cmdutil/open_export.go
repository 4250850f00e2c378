package cmdutil

import (
	"context"
	"io"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/export"
	"github.com/ashlar/ashlar/internal/text"
)

// OpenExport opens the export in a folder or at a URL for reading. The caller must close files.
func (f *TargetFlags) OpenExport(ctx context.Context, a *app.App, arg string) (r *export.Reader, files io.Closer, err error) {
	t, keys, err := f.Open(a, arg)
	if err != nil {
		return nil, nil, err
	}
	if r, err = export.Open(ctx, t, keys); err != nil {
		_ = t.Close()
		return nil, nil, err
	}
	if damage := r.ManifestDamage(); damage != nil {
		a.Screen.Notef("warning: %s", text.SafeName(damage.Error()))
	}
	return r, t, nil
}
