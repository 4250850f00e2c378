package disks

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/systemfile"
)

// copyStep is how many bytes are copied between checks for cancellation.
const copyStep = 16 << 20

// copyTree makes a synced copy of the folder from. to must not exist.
func copyTree(ctx context.Context, from, to string) error {
	c := &copier{root: from, copies: map[string]copiedFile{}}
	return c.copyFolder(ctx, from, to)
}

// copier copies folders durably. Raft snapshots contain hard links to the database's table files, under the same names.
// It preserves these links; otherwise the copy would be several times as large.
type copier struct {
	root string
	// copies has the last file of each name.
	copies map[string]copiedFile
}

type copiedFile struct {
	original fs.FileInfo
	path     string
}

func (c *copier) copyFolder(ctx context.Context, from, to string) error {
	entries, err := systemfile.ReadDirWithout(from)
	if err != nil {
		return err
	}
	err = os.Mkdir(to, 0o700)
	if err != nil {
		return err
	}
	for _, e := range entries {
		err = c.copyEntry(ctx, e, filepath.Join(from, e.Name()), filepath.Join(to, e.Name()))
		if err != nil {
			return err
		}
	}
	return durablefile.SyncDir(to)
}

func (c *copier) copyEntry(ctx context.Context, e fs.DirEntry, source, target string) error {
	info, err := os.Stat(source)
	if err != nil {
		return err
	}
	isLink := e.Type()&fs.ModeSymlink != 0
	switch {
	case info.IsDir():
		return c.copyFolder(ctx, source, target)
	case isLink && c.leadsOutside(source): // a secret that is to stay on another disk
		return copyLink(source, target)
	case !info.Mode().IsRegular():
		return nil
	}
	earlier, isCopied := c.copies[e.Name()]
	if isCopied && os.SameFile(info, earlier.original) {
		err = os.Link(earlier.path, target)
		if err == nil { // some file systems have no hard links
			return nil
		}
	}
	c.copies[e.Name()] = copiedFile{original: info, path: target}
	return copyFile(ctx, source, target)
}

func (c *copier) leadsOutside(link string) bool {
	root, errRoot := filepath.EvalSymlinks(c.root)
	target, err := filepath.EvalSymlinks(link)
	return errRoot == nil && err == nil && !isWithin(target, root)
}

func copyLink(from, to string) error {
	target, err := os.Readlink(from)
	if err == nil && !filepath.IsAbs(target) {
		target, err = filepath.EvalSymlinks(from)
	}
	if err != nil {
		return err
	}
	return os.Symlink(target, to)
}

func copyFile(ctx context.Context, from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	err = copyContent(ctx, in, out)
	return errors.Join(err, out.Close())
}

func copyContent(ctx context.Context, in, out *os.File) error {
	for ctx.Err() == nil {
		_, err := io.CopyN(out, in, copyStep)
		if errors.Is(err, io.EOF) {
			return out.Sync()
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}
