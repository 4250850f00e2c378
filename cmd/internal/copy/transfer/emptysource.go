package transfer

import (
	"context"
	"errors"
	"io/fs"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/protocol"
)

// Config.Delete must not empty the target because the source's disk is unmounted or was replaced. Such a source is
// seldom completely empty: it has lost+found, or folders that a program created. So deleting requires Force, or a
// source with a file or link that the filter includes.

// errFound ends the search for a file.
var errFound = errors.New("found a file")

func errEmptySource(source, target string) error {
	return protocol.Errorf(protocol.PreconditionFailed,
		"%s has no file to sync (folders and excluded files do not count), so --delete would empty %s. Nothing is deleted; check that the source is mounted and that the filters are right, or add --force",
		protocol.Quote(source), protocol.Quote(target))
}

// checkFilled returns an error if Config.Delete is set without Force, and the source has no file or link that the
// filter includes.
func (m *mover) checkFilled(ctx context.Context, from location.Object, target string) error {
	if !m.Delete || m.Force {
		return nil
	}
	switch err := m.visitSource(ctx, from, func(_ string, o client.Object) error {
		if o.Size == 0 && strings.HasSuffix(o.Name, "/") {
			return nil
		}
		return errFound
	}); {
	case errors.Is(err, errFound):
		return nil
	case err != nil:
		return err
	}
	return errEmptySource(from.String(), target)
}

// refuseEmptying returns an error if Config.Delete would delete objects although the source folder m.root has no
// selected file or link. Such a folder may be an unmounted mount point, or a new disk with only lost+found.
func (m *mover) refuseEmptying(ctx context.Context, to location.Object) error {
	if !m.Delete || m.Force {
		return nil
	}
	ignore := func(string, error) {} // The copy reports what cannot be read.
	switch err := localfs.WalkChosen(ctx, m.root.path, m.Filter, func(it localfs.Item) error {
		if it.Type == fs.ModeDir {
			return nil
		}
		return errFound
	}, ignore); {
	case errors.Is(err, errFound):
		return nil
	case err != nil:
		return err
	}
	refuse := func(client.Object) error { return errEmptySource(m.root.path, to.String()) }
	return m.pairItems(ctx, to, refuse, func(upload) error { return nil }, ignore)
}
