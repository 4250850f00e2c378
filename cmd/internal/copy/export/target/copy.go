package target

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/ashlar/ashlar/internal/s3/remote"
)

func (f *folder) Copy(ctx context.Context, from string, to File) error {
	_, err := f.Stat(ctx, from)
	if err = cmp.Or(err, checkNames(ctx, to.Name)); err != nil {
		return err
	}
	if err := f.makeFolders(tempFolder); err != nil {
		return f.explain(to.Name, err)
	}
	temp := tempFolder + "/" + rand.Text()
	// File systems without hard links refuse in many ways. A real fault also fails the put that the caller tries next.
	if err := f.root.Link(from, temp); err != nil {
		return fmt.Errorf("%w: %v", errors.ErrUnsupported, err)
	}
	if !to.Modified.IsZero() {
		err = f.root.Chtimes(temp, to.Modified, to.Modified)
	}
	if err == nil {
		err = f.rename(temp, to.Name)
	}
	if err != nil {
		_ = f.root.Remove(temp) // Otherwise the next Lock removes it.
	}
	return f.explain(to.Name, err)
}

func (s *store) Copy(ctx context.Context, from string, to File) error {
	file, err := s.Stat(ctx, from)
	if err = cmp.Or(err, checkNames(ctx, to.Name)); err != nil {
		return err
	}
	cause := s.copy(ctx, file, to.Name)
	err = s.explain(to.Name, cause)
	if remote.IsRefusal(cause) && !isAny(err, ErrBadName, ErrFull) {
		return fmt.Errorf("%w: %v", errors.ErrUnsupported, err)
	}
	return err
}

func (e *encrypted) Copy(ctx context.Context, from string, to File) error {
	return e.Target.Copy(ctx, from, File{Name: to.Name})
}
