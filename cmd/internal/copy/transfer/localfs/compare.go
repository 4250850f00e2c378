package localfs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Compare returns the differences between the folders a and b: those that `diff -r`
// finds, and also those in modes, times and links. It returns one line for each, at most
// limit lines. It ignores the paths in except.
func Compare(ctx context.Context, a, b string, limit int, except ...string) ([]string, error) {
	left, err := ReadItems(ctx, a)
	if err != nil {
		return nil, err
	}
	right, err := ReadItems(ctx, b)
	if err != nil {
		return nil, err
	}
	ignored := map[string]bool{}
	for _, path := range except {
		ignored[path] = true
	}
	var out []string
	err = Walk(ctx, a, func(it Item) error {
		if len(out) >= limit || ignored[it.Path] {
			return nil
		}
		other, found := right[it.Path]
		if !found {
			out = append(out, "only in "+a+": "+it.Path)
			return nil
		}
		difference, err := describeDifference(a, b, it, other)
		if difference != "" {
			out = append(out, it.Path+": "+difference)
		}
		return err
	}, func(string, error) {})
	for path := range right {
		if _, found := left[path]; !found && len(out) < limit && !ignored[path] {
			out = append(out, "only in "+b+": "+path)
		}
	}
	return out, err
}

// FindChanged returns the paths below dir that were added, removed or changed relative to before, an earlier result of
// ReadItems.
func FindChanged(ctx context.Context, dir string, before map[string]Item) (paths []string, err error) {
	now, err := ReadItems(ctx, dir)
	for path, x := range now {
		y, found := before[path]
		if !found || x.Type != y.Type || x.Mode != y.Mode || x.Target != y.Target || x.Type.IsRegular() && (x.Size != y.Size || !x.Modified.Equal(y.Modified)) {
			paths = append(paths, path)
		}
	}
	for path := range before {
		if _, found := now[path]; !found {
			paths = append(paths, path)
		}
	}
	return paths, err
}

// ReadItems returns all that is below dir, by its path.
func ReadItems(ctx context.Context, dir string) (map[string]Item, error) {
	items := map[string]Item{}
	err := Walk(ctx, dir, func(it Item) error {
		items[it.Path] = it
		return nil
	}, func(string, error) {})
	return items, err
}

// describeDifference says how two items with the same path differ. It returns "" if they
// are the same.
func describeDifference(a, b string, x, y Item) (string, error) {
	switch {
	case x.Type != y.Type:
		return fmt.Sprintf("is %v there and %v here", x.Type, y.Type), nil
	case x.Type == fs.ModeSymlink:
		if x.Target != y.Target {
			return fmt.Sprintf("links to %q and %q", x.Target, y.Target), nil
		}
		return "", nil
	case x.Mode != y.Mode:
		return fmt.Sprintf("mode %v and %v", x.Mode, y.Mode), nil
	case x.Type == fs.ModeDir:
		return "", nil
	case !x.Modified.Equal(y.Modified):
		return fmt.Sprintf("modified %v and %v", x.Modified, y.Modified), nil
	case x.Size != y.Size:
		return fmt.Sprintf("%d bytes and %d", x.Size, y.Size), nil
	}
	same, err := sameBytes(filepath.Join(a, x.Path), filepath.Join(b, y.Path))
	if err == nil && !same {
		return "other bytes", nil
	}
	return "", err
}

func sameBytes(a, b string) (bool, error) {
	x, err := os.Open(a)
	if err != nil {
		return false, err
	}
	defer x.Close()
	y, err := os.Open(b)
	if err != nil {
		return false, err
	}
	defer y.Close()
	p, q := make([]byte, 64<<10), make([]byte, 64<<10)
	for {
		n, errX := io.ReadFull(x, p)
		m, errY := io.ReadFull(y, q)
		if !bytes.Equal(p[:n], q[:m]) {
			return false, nil
		}
		if errX != nil || errY != nil {
			return true, firstFailure(errX, errY)
		}
	}
}

// firstFailure returns the first error that is not the end of a file.
func firstFailure(errs ...error) error {
	for _, err := range errs {
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
	}
	return nil
}
