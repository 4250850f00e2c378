package disks

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/foreign"
)

// copier copies folders durably. Raft snapshots contain hard links to the database's table files, under the same names.
// It preserves these links; otherwise the copy would be several times as large.
type copier struct {
	root   string
	copies map[string]copiedFile
}

type copiedFile struct {
	original fs.FileInfo
	path     string
}

func (c *copier) copyFolder(ctx context.Context, from, to string) error {
	entries, err := foreign.ReadDirWithout(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, e := range entries {
		source, target := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		info, err := os.Stat(source)
		switch earlier, seen := c.copies[e.Name()]; {
		case err != nil:
		case info.IsDir():
			err = c.copyFolder(ctx, source, target)
		case e.Type()&fs.ModeSymlink != 0 && c.leadsOutside(source): // a secret that is to stay on another disk
			err = copyLink(source, target)
		case seen && os.SameFile(info, earlier.original) && os.Link(earlier.path, target) == nil:
		case info.Mode().IsRegular():
			c.copies[e.Name()] = copiedFile{info, target}
			err = copyFile(ctx, source, target)
		}
		if err != nil {
			return err
		}
	}
	return durablefile.SyncDir(to)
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
	for err == nil {
		if err = ctx.Err(); err == nil {
			_, err = io.CopyN(out, in, copyStep)
		}
	}
	if errors.Is(err, io.EOF) {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}
