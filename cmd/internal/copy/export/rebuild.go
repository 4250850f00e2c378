package export

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
)

// gap records that the run Until has dropped damaged catalog files, so that earlier runs never appear complete.
type gap struct {
	Until int64 `json:"until"`
	// First and Last bound the names of the lost entries, inclusively. An empty one is no bound.
	First string `json:"first,omitempty"`
	Last  string `json:"last,omitempty"`
}

func (g gap) overlaps(prefix string) bool {
	return (g.Last == "" || g.Last >= prefix) && (g.First <= prefix || strings.HasPrefix(g.First, prefix))
}

func (g gap) asError(bucket string) error {
	end := "the end"
	if g.Last != "" {
		end = protocol.Quote(bucket + "/" + g.Last)
	}
	return protocol.Errorf(protocol.Corrupt, "the runs before run %d lack the names from %s to %s, whose catalog file was damaged; use run %[1]d or a later one",
		g.Until, protocol.Quote(bucket+"/"+g.First), end)
}

// gaps returns the gaps of a catalog that affect one of the runs.
func (runs runList) gaps(c catalog) []gap {
	return slices.DeleteFunc(slices.Clone(c.Gaps), func(g gap) bool { return len(runs) == 0 || g.Until <= runs[0].Number })
}

func damagedCatalogError(damage error) error {
	return bucketError{fmt.Errorf("%w, and it has no intact second copy; put an intact copy back, or export once with --rebuild-catalog, "+
		"after which earlier runs cannot restore the versions that this file lists", damage)}
}

// dropDamagedPage needs the operator's consent, because an intact copy of the file is of no use afterwards.
func (b *bucketRun) dropDamagedPage(damage error, after string) error {
	b.countDamage()
	if !b.RebuildCatalog {
		return damagedCatalogError(damage)
	}
	b.warnf(b.name, "%v; it is rebuilt from the cluster, and earlier runs cannot restore the versions that it listed", damage)
	if n := len(b.newGaps); n == 0 || b.newGaps[n-1].Last != "" {
		b.newGaps = append(b.newGaps, gap{Until: b.run.Number, First: after})
	}
	return nil
}

// displaceUnlisted frees the paths of plain files whose entries may have been lost. It keeps the files, because each may
// be the user's, or the last copy of a deleted object.
func (b *bucketRun) displaceUnlisted(ctx context.Context) error {
	if len(b.newGaps) == 0 || b.encrypted {
		return nil
	}
	folder, warned := fmt.Sprintf("%s/%x", displacedFolder, securerandom.Bytes(idBytes/2)), false
	for f, err := range b.files.List(ctx, b.namer.root) {
		_, isOwned := b.findOwned(f.Name)
		if err = errors.Join(err, b.scratch.err()); err != nil {
			return err
		} else if isOwned {
			continue
		}
		if !warned {
			warned = true
			b.warnf(b.name, "plain files that the rest of the catalog does not list move to %q; delete them there unless you need them", folder)
		}
		if err = b.files.Move(ctx, f.Name, folder+"/"+f.Name); errors.Is(err, target.ErrBadName) { // The path has become too long.
			err = b.files.Move(ctx, f.Name, folder+"/"+mapSegment(path.Base(f.Name), f.Name))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // Links and special files stay.
			return err
		}
	}
	return nil
}
