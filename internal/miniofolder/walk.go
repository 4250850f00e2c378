package miniofolder

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"path/filepath"
	"strings"
)

// A step of a walk is a string that sorts in the order of S3's listings: a name, one of these actions, and four bytes for
// the set that has it. The object "a" and the folder "a/" are separate steps, because "a-b" lies between them.
const (
	visitObject = "\x00a"
	enterFolder = "\x00b"
	setBytes    = 4
)

var errStopped = errors.New("the caller has ended the walk")

// Objects iterates over the objects whose names begin with prefix, in byte order. It includes objects below other objects,
// which MinIO's listing omits. An error ends the iteration; a problem of one object is in its Err. A folder that cannot be
// listed is an object with Err, whose name is the prefix of those that may be missing.
func (s *Store) Objects(ctx context.Context, bucket, prefix string) iter.Seq2[Object, error] {
	return s.ObjectsAfter(ctx, bucket, prefix, "")
}

// ObjectsAfter is Objects for the names that sort after a given one. It reads no metadata of the others.
func (s *Store) ObjectsAfter(ctx context.Context, bucket, prefix, after string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		w := walk{store: s, ctx: ctx, bucket: bucket, prefix: prefix, after: after, yield: yield}
		err := s.checkBucket(bucket)
		if err == nil {
			err = w.enter("", s.sets)
		}
		if err == nil {
			err = s.CheckStopped()
		}
		if err != nil && !errors.Is(err, errStopped) {
			yield(Object{}, err)
		}
	}
}

type walk struct {
	store          *Store
	ctx            context.Context
	bucket, prefix string
	after          string
	yield          func(Object, error) bool
	// dataFolders has the folders with the parts of the last object. Not entering them saves seeks.
	dataFolders map[string]bool
}

// enter walks a folder, whose name is empty or ends in a slash.
func (w *walk) enter(folder string, sets []set) error {
	if len(folder) > maxName {
		return w.yieldUnlisted(folder, tooLarge("its name", maxName, "bytes"))
	}
	steps := sorter{batchSize: maxBatch}
	defer steps.close()
	var listErr error
	for i, drives := range sets {
		suffix := string(binary.BigEndian.AppendUint32(nil, uint32(i)))
		err := drives.list(w.ctx, filepath.Join(w.bucket, folder), func(entry fs.DirEntry) {
			w.plan(folder, entry, func(step string) { steps.add(step + suffix) })
		})
		listErr = cmp.Or(listErr, err)
	}
	if listErr != nil {
		if err := w.yieldUnlisted(folder, listErr); err != nil {
			return err
		}
	}
	var pending string
	var holders []set
	for text := range steps.sorted() {
		step, index := text[:len(text)-setBytes], text[len(text)-setBytes:]
		if step != pending && holders != nil {
			if err := w.take(folder+pending, holders); err != nil {
				return err
			}
			holders = nil
		}
		pending = step
		holders = append(holders, sets[binary.BigEndian.Uint32([]byte(index))])
	}
	if steps.err != nil {
		return fmt.Errorf("sorting the large folder %q needs a temporary file: %w; make space there, or set TMPDIR", w.bucket+"/"+folder, steps.err)
	}
	if holders == nil {
		return nil
	}
	return w.take(folder+pending, holders)
}

func (w *walk) yieldUnlisted(folder string, cause error) error {
	if err := w.ctx.Err(); err != nil {
		return err
	}
	if len(folder) < len(w.prefix) {
		folder = w.prefix
	}
	if !w.yield(Object{Name: folder, Err: fmt.Errorf("the folder cannot be listed, so objects in it may be missing: %w", cause)}, nil) {
		return errStopped
	}
	return nil
}

// list calls use for the entries of a folder on each drive. It fails if too few drives can be read to see every name.
func (s set) list(ctx context.Context, path string, use func(fs.DirEntry)) error {
	var lastErr error
	complete := 0
drives:
	for _, d := range s {
		if d.folder == "" {
			continue
		}
		for entry, err := range readFolder(filepath.Join(d.folder, path)) {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil {
				lastErr = err
				continue drives
			}
			use(entry)
		}
		if d.isComplete() {
			complete++
		}
	}
	if !s.isEnough(complete) {
		return asFailure(lastErr)
	}
	return nil
}

func (w *walk) plan(folder string, entry fs.DirEntry, add func(step string)) {
	name := entry.Name()
	if w.dataFolders[folder+name] || !w.store.layout.FS && entry.Type().IsRegular() {
		return
	}
	if entry.IsDir() && w.mayHaveNames(folder+name+"/") {
		add(name + "/" + enterFolder)
	}
	switch stem, isMarker := strings.CutSuffix(name, folderSuffix); {
	case w.store.layout.FS && entry.IsDir():
		name += "/"
	case !w.store.layout.FS && isMarker:
		name = stem + "/"
	}
	if strings.HasPrefix(folder+name, w.prefix) && folder+name > w.after {
		add(name + visitObject)
	}
}

func (w *walk) mayHaveNames(folder string) bool {
	fitsPrefix := strings.HasPrefix(folder, w.prefix) || strings.HasPrefix(w.prefix, folder)
	isAhead := folder > w.after || strings.HasPrefix(w.after, folder)
	return fitsPrefix && isAhead
}

func (w *walk) take(step string, sets []set) error {
	if err := w.ctx.Err(); err != nil {
		return err
	}
	if folder, enters := strings.CutSuffix(step, enterFolder); enters {
		return w.enter(folder, sets)
	}
	o := w.store.lookUp(w.bucket, strings.TrimSuffix(step, visitObject), sets)
	if !o.Exists() && !o.Outvoted {
		return nil
	}
	w.dataFolders = map[string]bool{}
	for _, v := range o.Versions {
		w.dataFolders[o.Name+"/"+v.stored.dataFolder] = v.stored.dataFolder != nullID
	}
	if !w.yield(o, nil) {
		return errStopped
	}
	return nil
}
